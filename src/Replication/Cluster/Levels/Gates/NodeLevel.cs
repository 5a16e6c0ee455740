namespace Replication.Cluster.Levels.Gates;

/// <summary>What a node's format gates know of the cluster's level. Thread-safe.</summary>
internal sealed class NodeLevel
{
    private volatile ClusterLevel _recorded;
    private volatile ClusterLevel _promised;
    private volatile bool _isFounding;
    private volatile bool _isOpening;

    /// <summary>Gets or sets the level in the catalog. Every group may take its format without asking.</summary>
    public ClusterLevel Recorded { get => _recorded; set => _recorded = value; }

    /// <summary>Gets or sets the level that this node has durably agreed to.</summary>
    public ClusterLevel Promised { get => _promised; set => _promised = value; }

    /// <summary>Gets or sets whether a new cluster is about to agree on its level.</summary>
    public bool IsFounding { get => _isFounding; set => _isFounding = value; }

    /// <summary>Gets or sets whether nothing holds the gate, so that the record is worth a short wait.</summary>
    public bool IsOpening { get => _isOpening; set => _isOpening = value; }

    /// <summary>Gets the level whose format a new group starts in.</summary>
    /// <remarks>Above the record, a promise is not enough: a member that was only willing may have been rolled back.
    /// </remarks>
    public ClusterLevel OfNewGroups =>
        _recorded != ClusterLevel.None && _recorded < _promised ? _recorded : _promised;
}
