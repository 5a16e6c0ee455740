using System.IO.Pipelines;
using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Hosting.Server;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Serving;

/// <summary>Has the HTTP server hand over between its parts by the <see cref="Trampoline"/>.</summary>
/// <remarks>The server has no public way to set its scheduler. One that has not got these members any more keeps the
/// thread pool, which is as correct, and slower.</remarks>
internal sealed class ServerScheduler : PipeScheduler
{
    private const string Assembly = ", Microsoft.AspNetCore.Server.Kestrel.Core";
    private const string Server = "Microsoft.AspNetCore.Server.Kestrel.Core.KestrelServerImpl" + Assembly;
    private const string Context = "Microsoft.AspNetCore.Server.Kestrel.Core.Internal.ServiceContext" + Assembly;

    /// <summary>Sets the scheduler of a server that is not started yet.</summary>
    /// <returns>Whether it could.</returns>
    public static bool TrySet(IServer server)
    {
        try
        {
            SetScheduler(ContextOf(server), new ServerScheduler());
            return true;
        }
        catch (Exception e) when (e is MissingMemberException or TypeLoadException or InvalidCastException)
        {
            return false;
        }
    }

    /// <inheritdoc/>
    public override void Schedule(Action<object?> action, object? state) => Trampoline.Schedule(action, state);

    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = "get_ServiceContext")]
    [return: UnsafeAccessorType(Context)]
    private static extern object ContextOf([UnsafeAccessorType(Server)] object server);

    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = "set_Scheduler")]
    private static extern void SetScheduler([UnsafeAccessorType(Context)] object context, PipeScheduler scheduler);
}
