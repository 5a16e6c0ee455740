using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Tests.StateMachines;

/// <summary>A group of one: commits at once, or loses, refuses and delays what it is told to.</summary>
internal sealed class FakeGroupClient(TestReplica replica) : GroupClient
{
    private readonly List<TestEntry> _committed = [];
    private long _next = replica.AppliedId.Index.Value + 1;

    public override string Name => "orders";

    public override GroupStatus Status => new()
    {
        Name = Name,
        Raft = new() { Role = Role },
        Peers = [],
        AppliedId = default,
        AppliedTimestamp = default,
        CheckpointId = default,
        LogBytes = 0,
    };

    public override bool IsWitness => RefusesReads;

    /// <summary>Gets or sets whether local reads throw, as they do on a witness.</summary>
    public bool RefusesReads { get; set; }

    public RaftRole Role { get; set; }

    /// <summary>Gets the timed waits, which end when the test completes them.</summary>
    public List<(TimeSpan Timeout, TaskCompletionSource Ended)> Waits { get; } = [];

    public CopyRule? LastAcknowledgement { get; private set; }

    public long NowMilliseconds { get; set; } = 1_000;

    public override long UtcUnixMilliseconds => NowMilliseconds;

    public override Instant Now => new(NowMilliseconds * 1_000_000);

    /// <summary>Gets or sets whether committed entries wait for the next read index before they are applied
    /// here.</summary>
    public bool IsLagging { get; set; }

    /// <summary>Gets or sets how the next proposal ends instead; it is committed nevertheless if
    /// <see cref="CommitsWhatItLoses"/>.</summary>
    public ProposalCompletion? NextInstead { get; set; }

    public bool CommitsWhatItLoses { get; set; }

    public Exception? ReadFailure { get; set; }

    /// <summary>Gets or sets what tells, after a read, whether the lease still holds; null for no lease.</summary>
    public Func<bool>? Lease { get; set; }

    public int ReadIndexCalls { get; private set; }

    public byte[] LastPayload { get; private set; } = [];

    public override Task DelayAsync(TimeSpan delay, CancellationToken cancellationToken) => Task.CompletedTask;

    public override Task WaitAsync(Task signal, TimeSpan timeout, CancellationToken cancellationToken)
    {
        Waits.Add((timeout, new()));
        return Waits[^1].Ended.Task;
    }

    public override void ThrowIfStopped()
    {
    }

    public override ValueTask<TResult> ProposeAsync<TResult>(
        ReadOnlyMemory<byte> payload, CopyRule? acknowledgement, CompletionReader<TResult> reader,
        CancellationToken cancellationToken) =>
        new(reader(Propose(payload, acknowledgement, cancellationToken)));

    private ProposalCompletion Propose(
        ReadOnlyMemory<byte> payload, CopyRule? acknowledgement, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        LastPayload = payload.ToArray();
        LastAcknowledgement = acknowledgement;
        ProposalCompletion? instead = NextInstead;
        NextInstead = null;
        if (instead is { } lost && !CommitsWhatItLoses)
        {
            return lost;
        }

        TestEntry entry = TestReplica.Entry(_next++, NowMilliseconds, LastPayload);
        if (IsLagging)
        {
            _committed.Add(entry);
            return new ProposalCompletion { Outcome = WriteOutcome.Indeterminate };
        }

        ReadOnlyMemory<byte> result = replica.Apply(entry);
        return instead ?? new ProposalCompletion
        {
            Outcome = WriteOutcome.Committed,
            Id = entry.Context.Id,
            Timestamp = entry.Context.Timestamp,
            Leader = new NodeId(1),
            Result = result,
        };
    }

    public override LogId BeginLeaseRead() => Lease is null ? LogId.Zero : replica.AppliedId;

    public override bool EndLeaseRead(Term term) => Lease!();

    public override ValueTask<ReadPosition> ReadIndexAsync(bool mayUseLease, CancellationToken cancellationToken)
    {
        ReadIndexCalls++;
        if (ReadFailure is not null)
        {
            throw ReadFailure;
        }

        foreach (TestEntry entry in _committed)
        {
            replica.Apply(entry);
        }

        _committed.Clear();
        return new(new ReadPosition(new LogId(new Term(1), new LogIndex(_next - 1)), new Term(1), new NodeId(1)));
    }

    public override ValueTask<T> QueryAsync<T>(Func<T> query, CancellationToken cancellationToken) => new(query());
}
