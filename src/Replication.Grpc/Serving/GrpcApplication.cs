using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Abstractions;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Replication.Grpc.Budgeting;

namespace Replication.Grpc.Serving;

/// <summary>Runs a request pipeline directly on Kestrel. Starting a host instead would handle the process's signals,
/// and add a service scope, an activity and log messages to every call.</summary>
internal sealed class GrpcApplication(RequestDelegate pipeline, IServiceProvider services, RequestCosts costs)
    : IHttpApplication<ServedRequest>
{
    public ServedRequest CreateContext(IFeatureCollection contextFeatures)
    {
        ServedRequest request = contextFeatures is IHostContextContainer<ServedRequest> pooled
            ? pooled.HostContext ??= new(contextFeatures, services)
            : new(contextFeatures, services);
        request.Begin(contextFeatures);
        return request;
    }

    public Task ProcessRequestAsync(ServedRequest context) => context.RunAsync(pipeline, costs);

    public void DisposeContext(ServedRequest context, Exception? exception) => context.End();
}
