using System.Threading.Channels;
using Replication.Groups.Shell;
using Replication.Raft.Primitives;
using Replication.Runtime;

namespace Replication.Cluster.Record.Shell;

/// <summary>Gives a stepped agent of the control plane its timer, its messages and its background work.</summary>
/// <param name="time">The host's clock.</param>
/// <param name="runtime">The host, which an error of the agent faults.</param>
/// <param name="maxMessages">The size of the queue. Senders repeat themselves, so a full one drops messages.</param>
internal sealed class AgentLoop<TMessage>(TimeProvider time, HostRuntime runtime, int maxMessages)
{
    private static readonly TimeSpan MinDelay = TimeSpan.FromMilliseconds(1);

    private readonly Channel<bool> _wake = Channel.CreateBounded<bool>(1);
    private readonly Channel<(NodeId, TMessage)> _inbox = Channel.CreateBounded<(NodeId, TMessage)>(maxMessages);
    private readonly Dictionary<object, Task> _work = [];

    /// <summary>Asks for a step. Thread-safe.</summary>
    public void Wake() => _wake.Writer.TryWrite(true);

    /// <summary>Queues a message. Thread-safe.</summary>
    public void Received(NodeId from, TMessage message)
    {
        _inbox.Writer.TryWrite((from, message));
        Wake();
    }

    /// <summary>Waits, without a timer, until there is a message or a condition holds.</summary>
    public async Task IdleAsync(Func<bool> hasWork, CancellationToken stopping)
    {
        while (_inbox.Reader.Count == 0 && !hasWork())
        {
            await _wake.Reader.ReadAsync(stopping).ConfigureAwait(false);
        }
    }

    /// <summary>Makes steps until the host stops. Each returns when it wants the next one.</summary>
    public async Task RunAsync(Func<Instant, ValueTask<Instant>> step, CancellationToken stopping)
    {
        try
        {
            MonotonicClock clock = new(time);
            TimeSpan never = Timeout.InfiniteTimeSpan;
            using ITimer timer = time.CreateTimer(_ => Wake(), null, never, never);
            while (runtime.Fault is null)
            {
                foreach (object done in _work.Where(work => work.Value.IsCompleted).Select(work => work.Key))
                {
                    _work.Remove(done);
                }

                timer.Change(clock.Until(await step(clock.Now).ConfigureAwait(false)) + MinDelay, never);
                await _wake.Reader.ReadAsync(stopping).ConfigureAwait(false);
            }
        }
        catch (Exception error) when (!stopping.IsCancellationRequested)
        {
            runtime.Failed(error);
        }
        finally
        {
            await Task.WhenAll(_work.Values).ConfigureAwait(false);
        }
    }

    /// <summary>Passes the queued messages on. Only a step calls it.</summary>
    public void Deliver(Action<NodeId, TMessage> receive)
    {
        for (int left = _inbox.Reader.Count; left > 0 && _inbox.Reader.TryRead(out var arrival); left--)
        {
            receive(arrival.Item1, arrival.Item2);
        }
    }

    /// <summary>Starts background work, unless some with the same key was running when this step began.</summary>
    public void Start(object key, Func<Task> work)
    {
        if (!_work.ContainsKey(key))
        {
            _work[key] = work();
        }
    }
}
