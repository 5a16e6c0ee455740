using Microsoft.Extensions.Logging;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Grpc.Peers;

/// <summary>The ways from this node to others: one to each member, and one back to each other node that holds a
/// connection to this one, for as long as it does.</summary>
/// <remarks>
/// The others are nodes that this one has not heard of yet, or that are members no more: both need answers. Callable
/// from any thread; nothing here waits.
/// </remarks>
/// <param name="create">Makes the link to a node at an address, not started.</param>
/// <param name="logger">Where log lines go.</param>
internal sealed class PeerLinks(Func<NodeId, Uri, PeerLink> create, ILogger logger) : IAsyncDisposable
{
    /// <summary>How many nodes that are no members may be connected at a time.</summary>
    public const int StrangersMax = Membership.MembersMax;

    private readonly Lock _gate = new();
    private readonly Dictionary<NodeId, Caller> _callers = [];
    private readonly Dictionary<PeerLink, Task> _retired = [];
    private readonly CancellationTokenSource _ending = new();
    private IReadOnlyDictionary<NodeId, Uri> _members = new Dictionary<NodeId, Uri>();
    private bool _isRunning;
    private long _dropped;
    private long _unaddressed;

    // Replaced as a whole, so that senders take no lock.
    private volatile Dictionary<NodeId, PeerLink> _links = [];

    /// <summary>Gets how many messages were dropped.</summary>
    public long Dropped
    {
        get
        {
            lock (_gate)
            {
                long now = _links.Values.Concat(_retired.Keys).Sum(link => link.Dropped);
                return now + _dropped + Interlocked.Read(ref _unaddressed);
            }
        }
    }

    /// <summary>Gets where the nodes are dialled.</summary>
    public IEnumerable<Uri> Addresses => _links.Values.Select(link => link.Address);

    /// <summary>Gets the link to a node; null if there is none.</summary>
    public PeerLink? Find(NodeId node) => _links.GetValueOrDefault(node);

    /// <summary>Begins to dial.</summary>
    public void Start()
    {
        lock (_gate)
        {
            _isRunning = true;
            Update();
        }
    }

    /// <summary>Hands messages over, or drops and counts them.</summary>
    public void Send(NodeId receiver, ReadOnlySpan<PeerMessage> messages)
    {
        if (_links.TryGetValue(receiver, out PeerLink? link))
        {
            link.Send(messages);
        }
        else
        {
            Interlocked.Add(ref _unaddressed, messages.Length);
        }
    }

    /// <summary>Takes the members, without this node.</summary>
    /// <param name="members">Where each is dialled; not changed afterwards.</param>
    public void SetMembers(IReadOnlyDictionary<NodeId, Uri> members)
    {
        lock (_gate)
        {
            _members = members;
            Update();
        }
    }

    /// <summary>Takes in that a node opened a connection to this one.</summary>
    /// <param name="node">The node.</param>
    /// <param name="address">Where it says that it is.</param>
    /// <param name="fault">Why it can't be dialled there; null if it can.</param>
    /// <returns>Null, and then <see cref="Left"/> must follow; otherwise why it may not stay.</returns>
    public string? Enter(NodeId node, Uri address, string? fault)
    {
        lock (_gate)
        {
            if (!_members.ContainsKey(node) && !_callers.ContainsKey(node))
            {
                int strangers = _callers.Keys.Count(caller => !_members.ContainsKey(caller));
                if (fault is not null || strangers >= StrangersMax)
                {
                    return fault
                        ?? $"node {node} is not a member, and {strangers} other non-members are connected: stop them";
                }

                logger.StrangerEntered(node.Value, address);
            }

            int connections = _callers.GetValueOrDefault(node).Connections + 1;
            _callers[node] = new Caller(fault is null ? address : null, connections);
            Update();
        }

        // It is surely alive.
        Find(node)?.Wake();
        return null;
    }

    /// <summary>Takes in that a connection of a node to this one ended.</summary>
    public void Left(NodeId node)
    {
        lock (_gate)
        {
            Caller caller = _callers[node];
            if (caller.Connections > 1)
            {
                _callers[node] = caller with { Connections = caller.Connections - 1 };
                return;
            }

            _callers.Remove(node);
            Update();
        }
    }

    /// <summary>Prepares the disposal: waits until the peers have read the small messages that were sent.</summary>
    public async Task FlushAsync(TimeSpan limit)
    {
        lock (_gate)
        {
            _isRunning = false;
        }

        await Task.WhenAll(_links.Values.Select(link => link.FlushAsync())).WaitAsync(limit)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Ends all links; what waits is dropped. To be called once.</summary>
    public async ValueTask DisposeAsync()
    {
        Task[] retired;
        lock (_gate)
        {
            _isRunning = false;
            retired = [.. _retired.Values];
        }

        await _ending.CancelAsync().ConfigureAwait(false);
        await Task.WhenAll(retired).ConfigureAwait(false);
        await Task.WhenAll(_links.Values.Select(link => link.DisposeAsync().AsTask())).ConfigureAwait(false);
        _ending.Dispose();
    }

    /// <summary>Has a link to each node that needs one, at its address, and no other.</summary>
    private void Update()
    {
        if (!_isRunning)
        {
            return;
        }

        Dictionary<NodeId, Uri> wanted = new(_members);
        foreach ((NodeId node, Caller caller) in _callers)
        {
            if (caller.Address is not null)
            {
                wanted.TryAdd(node, caller.Address);
            }
        }

        Dictionary<NodeId, PeerLink> former = _links;
        Dictionary<NodeId, PeerLink> links = [];
        foreach ((NodeId node, Uri address) in wanted)
        {
            bool isKept = former.TryGetValue(node, out PeerLink? link) && link.Address == address;
            link = isKept ? link! : create(node, address);
            link.OtherAddress = _callers.TryGetValue(node, out Caller caller) ? caller.Address : null;
            links.Add(node, link);
        }

        _links = links;
        foreach (PeerLink link in links.Values.Except(former.Values))
        {
            link.Start();
        }

        foreach (PeerLink link in former.Values.Except(links.Values))
        {
            _retired.Add(link, Task.Run(() => RetireAsync(link)));
        }
    }

    private async Task RetireAsync(PeerLink link)
    {
        await link.RetireAsync(_ending.Token).ConfigureAwait(false);
        lock (_gate)
        {
            _retired.Remove(link);
            _dropped += link.Dropped;
        }
    }

    /// <summary>A node that holds connections to this one.</summary>
    private readonly record struct Caller(Uri? Address, int Connections);
}
