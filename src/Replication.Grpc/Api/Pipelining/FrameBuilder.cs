using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Api;

/// <summary>Sorts the puts of a stream message into frames, and keeps the order of each store's. Not thread-safe.
/// </summary>
internal sealed class FrameBuilder(ServedPipeline pipeline, IPipelineApi api)
{
    private readonly Dictionary<string, ServedFrame> _open = new(StringComparer.Ordinal);

    public void Add(PipelinedCall put, CancellationToken deadline)
    {
        string group = put.Put.Group;
        if (!_open.TryGetValue(group, out ServedFrame? frame)
            || frame.Deadline != deadline || frame.Bytes >= ServedFrame.MaxBytes)
        {
            frame?.Start(View());
            _open[group] = frame = new(pipeline, deadline);
        }

        frame.Add(put);
    }

    /// <summary>Starts all frames.</summary>
    public void Flush()
    {
        foreach (ServedFrame frame in _open.Values)
        {
            frame.Start(View());
        }

        _open.Clear();
    }

    private IPipelineApi? View() => pipeline.Caller is not { } caller ? api : caller.IsCurrent ? api.For(caller) : null;
}
