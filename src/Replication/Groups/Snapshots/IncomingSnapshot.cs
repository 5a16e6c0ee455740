using Replication.Raft.Primitives;
using Replication.Storage.Shipping;
using Replication.Transport;

namespace Replication.Groups.Snapshots;

/// <summary>How far a snapshot is that this node receives.</summary>
internal enum IncomingStage
{
    /// <summary>Its half file is looked for, or begun.</summary>
    Opening,

    /// <summary>Its ranges are asked for and written.</summary>
    Pulling,

    /// <summary>Some of its files are staged, and the next offer may be able to use them.</summary>
    Paused,

    /// <summary>All bytes are there and are checked.</summary>
    Checking,

    /// <summary>It is whole, and waits to be installed or removed.</summary>
    Whole,
}

/// <summary>A snapshot that this node receives, and from whom.</summary>
internal sealed class IncomingSnapshot(SnapshotFileId file)
{
    public SnapshotFileId File { get; } = file;

    /// <summary>Gets where its chunks go if it consists of table files; null for a logical snapshot.</summary>
    public IncomingShipment? Shipment { get; init; }

    public IncomingStage Stage { get; set; }

    /// <summary>Gets who has the file; none while nobody is known to.</summary>
    public NodeId Source { get; private set; }

    /// <summary>Gets the term in which the source led.</summary>
    public Term Term { get; private set; }

    /// <summary>Gets or sets when the source was last heard of.</summary>
    public Instant HeardAt { get; set; }

    /// <summary>Gets or sets what is missing; null while opening.</summary>
    public RangeWindow? Window { get; set; }

    /// <summary>Gets or sets up to where the half file is durable, or on its way to be.</summary>
    public long NotedBytes { get; set; }

    /// <summary>Tells whether an offer continues this transfer.</summary>
    public bool Matches(SnapshotOffer offer) =>
        Stage != IncomingStage.Paused && File == offer.File && (Shipment?.ManifestBytes ?? 0) == offer.ManifestBytes;

    /// <summary>Somebody offers this very file: it is taken from there if that leader is the newest.</summary>
    public void Offered(NodeId from, Term term, Instant now)
    {
        if (term < Term)
        {
            return;
        }

        if (from != Source)
        {
            Window?.AskAnew();
        }

        (Source, Term, HeardAt) = (from, term, now);
    }

    /// <summary>The source has the file no longer.</summary>
    public void LoseSource() => Source = NodeId.None;

    /// <summary>Tells whether another file takes this one's place: a newer one from its source or from a later term,
    /// or any if its source is gone. A repair may have two senders in one term, which must not take turns.</summary>
    public bool IsReplacedBy(NodeId from, SnapshotOffer offer, Instant now, TimeSpan silenceMax) =>
        Stage is IncomingStage.Opening or IncomingStage.Pulling or IncomingStage.Paused
        && offer.Term >= Term
        && (Source.IsNone || now - HeardAt >= silenceMax
            || (offer.File.Id.Index > File.Id.Index && (from == Source || offer.Term > Term)));
}
