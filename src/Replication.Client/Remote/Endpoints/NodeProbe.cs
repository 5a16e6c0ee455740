using Grpc.Core;
using Grpc.Health.V1;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;

namespace Replication.Grpc.Remote;

/// <summary>The two calls of a health check.</summary>
internal sealed class NodeProbe(NodeChannel channel, TimeSpan timeout)
{
    private static readonly HealthCheckRequest Readiness = new() { Service = HealthMethods.Readiness };

    // Naming one group keeps the status of a node with many groups small.
    private volatile string _group = "";

    /// <summary>Gets whether to ask for members and readiness. A node only needs to know that its peer responds.
    /// </summary>
    public bool ListsMembers { get; init; } = true;

    /// <summary>Gets what learns from the status, so that a new or idle client's write has a basis.</summary>
    public StampSource? Stamps { get; init; }

    /// <summary>Asks whether the node can serve current data.</summary>
    /// <exception cref="CallException">The node did not respond.</exception>
    public async Task<bool> IsReadyAsync()
    {
        try
        {
            HealthCheckResponse response = await channel
                .UnaryAsync(HealthMethods.Check, ListsMembers ? Readiness : new(), new(timeout)).ConfigureAwait(false);
            return response.Status == HealthCheckResponse.Types.ServingStatus.Serving;
        }
        catch (CallException e) when (e.IsFromServer)
        {
            // A proxy may not route the health service. That counts as ready.
            return e.StatusCode is not (StatusCode.Unavailable or StatusCode.DeadlineExceeded);
        }
    }

    /// <summary>Asks for the advertised addresses of all members.</summary>
    /// <returns>Null if the call failed.</returns>
    public async Task<IEnumerable<NodeHint>?> TryListMembersAsync()
    {
        try
        {
            if (!ListsMembers)
            {
                return await IsReadyAsync().ConfigureAwait(false) ? [] : null;
            }

            StatusRequest request = new() { Group = _group, BasisGroups = { Stamps?.Wanted ?? [] } };
            StatusResponse status =
                await channel.UnaryAsync(KeyValueMethods.Status, request, new(timeout)).ConfigureAwait(false);
            Stamps?.Learn(status);
            _group = status.Groups.FirstOrDefault()?.Group ?? "";
            return status.Members;
        }
        catch (CallException)
        {
            _group = "";
            return null;
        }
    }
}
