using Grpc.Core;
using Grpc.Health.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Serving;
using static Grpc.Health.V1.Health;
using static Grpc.Health.V1.HealthCheckResponse.Types;

namespace Replication.Grpc.Health;

/// <summary>
/// The standard health service: the server as a whole (empty name) and the key-value service report liveness,
/// and <see cref="Readiness"/> reports whether the node can serve current data.
/// </summary>
internal sealed class HealthService(HealthState state, Func<Task<bool>> isReady, TimeProvider time) : HealthBase
{
    public const string Readiness = HealthMethods.Readiness;

    private const string KeyValueService = "replication.v1.KeyValue";

    public override async Task<HealthCheckResponse> Check(HealthCheckRequest request, ServerCallContext context)
    {
        ServingStatus status = await StatusAsync(request.Service, context.ShortWorkToken()).ConfigureAwait(false);
        return status != ServingStatus.ServiceUnknown
            ? new HealthCheckResponse { Status = status }
            : throw new RpcException(new(StatusCode.NotFound, $"This server has no service '{request.Service}'."));
    }

    public override async Task Watch(
        HealthCheckRequest request, IServerStreamWriter<HealthCheckResponse> responseStream, ServerCallContext context)
    {
        (string service, CancellationToken token) = (request.Service, context.WorkToken());
        TimeSpan interval = service == Readiness ? ReadinessProbe.Interval : Timeout.InfiniteTimeSpan;
        ServingStatus? sent = null;
        while (true)
        {
            Task changed = state.Changed;
            ServingStatus status = await StatusAsync(service, token).ConfigureAwait(false);
            if (status != sent)
            {
                sent = status;
                await responseStream.WriteAsync(new HealthCheckResponse { Status = status }).ConfigureAwait(false);
            }

            await changed.WaitAsync(interval, time, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            token.ThrowIfCancellationRequested();
        }
    }

    private static ServingStatus StatusOf(bool isServing) =>
        isServing ? ServingStatus.Serving : ServingStatus.NotServing;

    private async ValueTask<ServingStatus> StatusAsync(string service, CancellationToken token) => service switch
    {
        "" or KeyValueService => StatusOf(state.IsServing),
        Readiness => StatusOf(state.IsServing && await isReady().WaitAsync(token).ConfigureAwait(false)),
        _ => ServingStatus.ServiceUnknown,
    };
}
