using System.Runtime.InteropServices;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Budgeting;
using Replication.Grpc.Serving;
using Replication.Kv.Shell;

namespace Replication.Grpc.Api;

using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

/// <summary>The small puts of one stream message that have the same store and deadline.</summary>
internal sealed class ServedFrame(ServedPipeline pipeline, CancellationToken deadline)
{
    /// <summary>Leaves room for one more put in a buffer of 64 KiB.</summary>
    public const int MaxBytes = 60 << 10;

    private readonly List<PipelinedCall> _calls = [];

    public int Bytes { get; private set; }

    public CancellationToken Deadline => deadline;

    /// <summary>Tells whether a call is a put that needs no span, no reservation and no further copies.</summary>
    public static bool Takes(PipelinedCall call) =>
        call.Put is { Acknowledgement: null } && !PipelineMemory.IsLarge(call) && !ServerTracing.IsSampled(call);

    public void Add(PipelinedCall call)
    {
        _calls.Add(call);
        Bytes += call.ReceivedBytes;
    }

    /// <summary>Starts the puts: together if the local replica serves them, and otherwise one by one.</summary>
    /// <param name="api">The caller's view; null if its credentials have expired.</param>
    public void Start(IPipelineApi? api)
    {
        if (_calls.Count > 1 && api?.OpenFrame(_calls[0].Put.Group, _calls.Count, Bytes) is { } target)
        {
            _ = RunAsync(target);
            return;
        }

        foreach (PipelinedCall call in _calls)
        {
            _ = pipeline.StartAsync(call, deadline);
        }
    }

    private static bool Continues(WriteResponse first, int offset, in KeyValueWriteResult next) =>
        next.Outcome == Replication.WriteOutcome.Committed && next.Id == first.Position.ToLogId()
        && next.DataCopies == first.DataCopies
        && next.Position == first.Header.Position with { Revision = first.Header.Revision + offset };

    private async Task RunAsync(FrameTarget target)
    {
        Fill(target);
        await target.Puts.CommitAsync(deadline).ConfigureAwait(false);
        Respond(target);
    }

    // A put that is denied or invalid does not wait for the others.
    private void Fill(FrameTarget target)
    {
        foreach (PipelinedCall call in CollectionsMarshal.AsSpan(_calls))
        {
            try
            {
                PutRequest put = call.Put;
                target.Puts.Add(put.Key.Memory, put.Value.Memory, put.Request.ToStore());
                _calls[target.Puts.Count - 1] = call;
            }
            catch (Exception error)
            {
                Task<PipelinedAnswer> refusal = target.AnswerAsync(call, new(default, error), deadline).AsTask();
                _ = pipeline.AnswerPutAsync(call, refusal, deadline);
            }
        }

        CollectionsMarshal.SetCount(_calls, target.Puts.Count);
    }

    private void Respond(FrameTarget target)
    {
        Span<PipelinedCall> calls = CollectionsMarshal.AsSpan(_calls);
        List<PipelinedAnswer> answers = [];
        WriteResponse? first = null;
        int answered = 0;
        for (int i = 0; i < calls.Length; i++)
        {
            PipelinedCall call = calls[i];
            PutOutcome outcome = target.Puts.TakeOutcome(i);
            bool joinsRuns = call is { AcceptsRuns: true, OmitSessionToken: true };
            if (joinsRuns && first is not null
                && Continues(first, (answers[^1].Run?.LaterIds.Count ?? 0) + 1, outcome.Result))
            {
                (answers[^1].Run ??= new() { First = first }).LaterIds.Add(call.Id);
                calls[answered++] = call;
                continue;
            }

            ValueTask<PipelinedAnswer> pending = target.AnswerAsync(call, outcome, deadline);
            if (!pending.IsCompletedSuccessfully)
            {
                _ = pipeline.AnswerPutAsync(call, pending.AsTask(), deadline);
                continue;
            }

            PipelinedAnswer answer = pending.Result;
            answer.Id = call.Id;
            call.AddSessionToken(answer);
            answers.Add(answer);
            calls[answered++] = call;
            first = joinsRuns && answer.Write.Outcome == WriteOutcome.Committed ? answer.Write : null;
        }

        // Once every call has ended, the stream may be over.
        if (answered > 0)
        {
            pipeline.Send(calls[..answered], CollectionsMarshal.AsSpan(answers), memory: null);
        }
    }
}

/// <summary>Where the puts of a frame go.</summary>
/// <param name="Puts">The store's frame.</param>
/// <param name="AnswerAsync">Turns the outcome of a put into its answer. It fails only through its task.</param>
internal sealed record FrameTarget(
    PutFrame Puts, Func<PipelinedCall, PutOutcome, CancellationToken, ValueTask<PipelinedAnswer>> AnswerAsync);
