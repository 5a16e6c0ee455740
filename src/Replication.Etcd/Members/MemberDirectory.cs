using System.Collections.Concurrent;
using Replication.Etcd.Calls;
using Replication.Etcd.Protocol;
using Replication.Grpc;
using Replication.Grpc.Surveys;
using Replication.Raft;

namespace Replication.Etcd.Members;

/// <summary>Serves the member list. Each node reports its own URL, and the last one heard is kept while the node is
/// down. Thread-safe.</summary>
internal sealed class MemberDirectory(EtcdStore store, GrpcTransport transport, CancellationToken stopping)
{
    private static readonly TimeSpan SurveyTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan SurveyPause = TimeSpan.FromMilliseconds(250);

    // Patroni gives each node as little as a second.
    private static readonly TimeSpan MaxWait = TimeSpan.FromMilliseconds(750);

    private readonly Lock _lock = new();
    private readonly ConcurrentDictionary<int, string> _urls = new();
    private Task _survey = Task.CompletedTask;
    private long? _surveyedAt;
    private string _own = "";

    private IEnumerable<RaftMember> Current => store.Replica.Group.Status.Raft.Membership.Members;

    private bool IsComplete => Current.All(member => !member.HoldsData || _urls.ContainsKey(member.Id.Value));

    public void Advertise(Uri? configured, Uri bound)
    {
        if (!store.Replica.Group.IsWitness)
        {
            // The port is explicit even if it is the scheme's default, because gRPC clients need it.
            Uri url = configured ?? bound;
            _own = $"{url.Scheme}://{(url.Host is "0.0.0.0" or "[::]" ? OwnHost() : url.Host)}:{url.Port}";
            _urls[store.Replica.Node.Value] = transport.Reporter.EtcdUrls[store.Store.Name] = _own;
        }
    }

    // Without TLS a node has no credentials, so under a policy each attempt would only add a denial to the audit trail.
    public Task CompleteAsync() =>
        IsComplete || transport.Resources.Options is { UsesTls: false, Access.HasPolicy: true }
            ? Task.CompletedTask
            : RefreshAsync();

    public async ValueTask<MemberListResponse> ListAsync(MemberListRequest request, EtcdCall call)
    {
        if (request.Linearizable)
        {
            await store.Replica.CatchUpLocallyAsync(call.Token).ConfigureAwait(false);
        }

        Task survey = RefreshAsync();
        if (!IsComplete)
        {
            await survey.WaitAsync(MaxWait, store.Time, call.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return new() { Header = store.Header(), Members = { Current.Select(Describe) } };
    }

    public async Task StopAsync()
    {
        transport.Reporter.EtcdUrls.TryRemove(new(store.Store.Name, _own));
        await _survey.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private string OwnHost()
    {
        Uri? own = transport.Resources.Options.AdvertisedAddresses.TryGetValue(store.Replica.Node, out Uri? advertised)
            ? advertised
            : AddressOf(store.Replica.Node.Value);
        return own?.Host ?? System.Net.Dns.GetHostName();
    }

    private Uri? AddressOf(int node) => transport.Reporter.Members
        .Where(member => member.NodeId.Value == node && member.Address.IsAbsoluteUri)
        .Select(member => member.Address).FirstOrDefault();

    private Member Describe(RaftMember member)
    {
        int id = member.Id.Value;
        string[] peer = AddressOf(id) is { } address ? [address.GetLeftPart(UriPartial.Authority)] : [];
        string[] client = _urls.TryGetValue(id, out string? url) ? [url] : [];
        return new()
        {
            ID = (ulong)id,
            Name = $"node{id}",
            IsLearner = !member.Votes,
            PeerURLs = { peer },
            ClientURLs = { client },
        };
    }

    private Task RefreshAsync()
    {
        lock (_lock)
        {
            if (_survey.IsCompleted)
            {
                _survey = Task.Run(SurveyAsync, stopping);
            }

            return _survey;
        }
    }

    private async Task SurveyAsync()
    {
        if (_surveyedAt is { } last && store.Time.GetElapsedTime(last) < SurveyPause)
        {
            await Task.Delay(SurveyPause, store.Time, stopping).ConfigureAwait(false);
        }

        Survey survey = await transport.Services.SurveyAsync(SurveyTimeout, stopping).ConfigureAwait(false);
        _surveyedAt = store.Time.GetTimestamp();
        foreach (SurveyedNode node in survey.Nodes)
        {
            string? url = node.Report?.Groups.FirstOrDefault(group => group.Status.Group == store.Store.Name)?.EtcdUrl;
            if (url is "")
            {
                _urls.TryRemove(node.Id, out _);
            }
            else if (url is not null)
            {
                _urls[node.Id] = url;
            }
        }
    }
}
