using Replication.Cluster.Purging;
using Replication.Grpc.Api.V1;
using Replication.Hosting;

namespace Replication.Grpc.Api;

/// <summary>Converts the rounds of a purge to and from their gRPC messages. The enums have the same numbers.</summary>
internal static class PurgeConversions
{
    public static PurgeStoreRequest ToRequest(this PurgeMessage round) => new()
    {
        Group = round.Store,
        Step = (PurgeStoreRequest.Types.Step)round.Step,
        Progress = ProgressOf(round),
    };

    public static PurgeStoreResponse ToResponse(this PurgeMessage reply) => new()
    {
        Progress = ProgressOf(reply),
        Remaining =
        {
            reply.Notes.Select(note => new PurgeRemainder
            {
                Kind = (PurgeRemainder.Types.Kind)note.Kind,
                State = (PurgeRemainder.Types.State)note.State,
                Description = note.Text,
            }),
        },
    };

    public static PurgeMessage ToMessage(this PurgeStoreRequest request) =>
        MessageOf(request.Group, request.Progress) with { Step = (PurgeStep)request.Step };

    public static PurgeMessage ToMessage(this PurgeStoreResponse response, string store) =>
        MessageOf(store, response.Progress) with
        {
            Notes =
            [
                .. response.Remaining.Select(
                    each => new PurgeNote((RemainingCopyKind)each.Kind, (NoteState)each.State, each.Description)),
            ],
        };

    private static PurgeProgress ProgressOf(PurgeMessage message) => new()
    {
        Targets = { message.Targets.Select(ToApi) },
        StandbyTargets = { message.StandbyTargets.Select(ToApi) },
    };

    private static PurgeMessage MessageOf(string store, PurgeProgress? progress) => new(store)
    {
        Targets = [.. progress?.Targets.Select(FromApi) ?? []],
        StandbyTargets = [.. progress?.StandbyTargets.Select(FromApi) ?? []],
    };

    private static PurgeProgress.Types.Target ToApi(PurgeTarget target) => new()
    {
        Group = target.Group,
        HistoryId = target.HistoryId,
        Revision = target.Revision,
        FirstKept = target.FirstKept,
        Index = target.Index,
    };

    private static PurgeTarget FromApi(PurgeProgress.Types.Target target) =>
        new(target.Group, target.HistoryId, target.Revision, target.FirstKept, target.Index);
}
