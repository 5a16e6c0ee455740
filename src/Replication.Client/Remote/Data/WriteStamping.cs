using Replication.Errors;
using Replication.Grpc.Api.V1;
using PartitionName = Replication.Primitives.PartitionName;

namespace Replication.Grpc.Remote;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;
using RequestId = Replication.Grpc.Api.V1.RequestId;

/// <summary>The stamp of one call, from attempt to attempt. This is a mutable value: keep it in one variable.</summary>
/// <param name="source">The client's stamps; null if the call takes none.</param>
/// <param name="name">The call's group.</param>
internal struct WriteStamping(StampSource? source, string? name)
{
    private StampSource.Group? _group;
    private bool _isBasisChecked;
    private bool _wasRefused;
    private bool _isUnsupported;

    public RequestId? Stamp { readonly get; private set; }

    /// <summary>Gets the group if its basis should be fetched first. That happens once, and after a refusal.</summary>
    /// <remarks>Ask again after the fetch, which may show that the basis of a partition is needed.</remarks>
    public StampSource.Group? TakeStale(RemoteMethod method, object request)
    {
        if (source is null || _isBasisChecked)
        {
            return null;
        }

        StampSource.Group group = source.Of(name!);
        if (group.Partitions is > 0 and int count && method.PartitionOf(request, count) is { } partition)
        {
            group = source.Of(partition);
        }

        (_isBasisChecked, _group) = (group == _group || !source.IsStale(group), group);
        return _isBasisChecked ? null : group;
    }

    /// <summary>Chooses the stamp of the next attempt, and tells whether it has changed.</summary>
    public bool Advance(bool mayHaveExecuted)
    {
        if (source is null || Stamp is { Resent: true })
        {
            return false;
        }

        // Until an attempt may have executed, each one is a new write with the latest basis.
        _group ??= source.Of(name!);
        Stamp = mayHaveExecuted ? new(Stamp!) { Resent = true } : _isUnsupported ? null : _group.Next();
        return true;
    }

    /// <summary>Gets the time for an attempt. One that a resend can replace leaves time for that, but a slow write is
    /// not multiplied.</summary>
    public readonly TimeSpan LimitOf(CallKind kind, TimeSpan left, TimeSpan patience) =>
        kind != CallKind.Write ? (left < patience ? left : patience)
        : Stamp is not { BasisHistory: not 0 } || left < patience ? left : left / 2 > patience ? left / 2 : patience;

    public readonly void Succeeded(ResponseHeader? header)
    {
        if (header is null || _group is null)
        {
            return;
        }

        if (header.Group == _group.Name)
        {
            _group.Learn(header.BasisHistory, header.BasisPosition);
        }
        else
        {
            // The node chose a partition, or the store was created again with another layout.
            source!.Of(name!).Partitions = PartitionName.TryParse(header.Group, out var chosen) ? chosen.Count : 0;
            source.Of(header.Group).Learn(header.BasisHistory, header.BasisPosition);
        }
    }

    /// <summary>Classifies a failure, and gets the kind of call that its attempt turned out to be.</summary>
    public (FailureVerdict, CallKind) Failed(CallException failure, ReplicationError? error, CallKind kind)
    {
        FailureVerdict verdict = FailureVerdict.Of(failure, error);
        if (error?.Reason == RejectReason.StampRefused)
        {
            // A node that also refuses a new basis, such as a witness, gets the write without a stamp.
            _group?.Forget();
            (_isUnsupported, _isBasisChecked, _wasRefused, _group) = (_wasRefused, _wasRefused, true, null);
            return (Stamp is null ? verdict : new(AttemptFailure.StampRefused), CallKind.Write);
        }

        if (_isUnsupported && verdict.Failure == AttemptFailure.Transient)
        {
            // The next attempt may reach a node that takes stamps.
            (_isUnsupported, _isBasisChecked, _wasRefused, _group) = (false, false, false, null);
        }

        return (verdict, Stamp is null ? kind : CallKind.RepeatableWrite);
    }
}
