namespace Replication.Testing.Simulation.Randomness;

/// <summary>What a stream of random numbers is for. Each purpose has streams of its own, so that drawing more or fewer
/// numbers for one does not change what another one gets. Numbers are never given to another purpose.</summary>
internal enum RandomPurpose
{
    /// <summary>The order of events.</summary>
    Schedule = 1,

    /// <summary>One directed link of the network.</summary>
    Link = 2,

    /// <summary>The disk of a node.</summary>
    Disk = 3,

    /// <summary>The clocks of a node.</summary>
    Clock = 4,

    /// <summary>What one client does, and when.</summary>
    Client = 5,

    /// <summary>The plan of faults.</summary>
    Plan = 6,

    /// <summary>The settings of a run.</summary>
    Knobs = 7,

    /// <summary>The elections of a node's core.</summary>
    Core = 8,

    /// <summary>How long a node's threads take.</summary>
    Processor = 9,

    /// <summary>One fault of the plan, while it is executed.</summary>
    Fault = 10,

    /// <summary>One operation: the nodes that it is sent to, and how long it is on its way.</summary>
    Call = 11,

    /// <summary>The sessions that one client opens.</summary>
    Session = 12,

    /// <summary>What one operation on a user's state machine is.</summary>
    Operation = 13,

    /// <summary>How many groups a run has.</summary>
    Groups = 14,

    /// <summary>The settings of small runs that are drawn while a failing one is made smaller.</summary>
    SmallDraw = 15,

    /// <summary>The profile that the default mix takes for a seed.</summary>
    Mix = 16,

    /// <summary>How long the items of a worker take.</summary>
    Worker = 17,

    /// <summary>The history id that a process would give a store.</summary>
    HistoryId = 18,

    /// <summary>The network, clients and operator of linked clusters.</summary>
    Sites = 19,

    /// <summary>The sizes of an engine's tables.</summary>
    TableSizes = 25,

    /// <summary>A node's limit of open tables.</summary>
    OpenFiles = 26,

    /// <summary>The settings of runs whose entries spill.</summary>
    Spills = 63,

    /// <summary>Keys, salts and nonces, and when nodes turn encryption on.</summary>
    Encryption = 28,

    /// <summary>The settings and the long faults of runs with self-healing.</summary>
    Healing = 30,

    /// <summary>Which files of the engines are damaged, when and how.</summary>
    TableDamage = 31,

    /// <summary>The settings, the operator and the extra faults of runs with placed groups.</summary>
    Placement = 32,

    /// <summary>Stamped writes and the limits of their records.</summary>
    Stamps = 79,

    /// <summary>The sizes and deadlines of frames of puts.</summary>
    Frames = 85,

    /// <summary>The settings of runs with payload files.</summary>
    Payloads = 131,

    /// <summary>The lengths, counts and near misses of one operation, or with the number 0 of a whole run.</summary>
    Sizes = 132,

    /// <summary>The settings of runs with purges, and the times of those.</summary>
    Purges = 151,
}
