using Microsoft.AspNetCore.Http.Features;

namespace Replication.Grpc.Budgeting;

/// <summary>Leads from a request to its memory. It extends a feature for which Kestrel has a field.</summary>
internal interface ICallMemoryOwner : IServiceProvidersFeature
{
    CallMemory Memory { get; }
}
