using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Testing.Simulation;

namespace Replication.Simulation.Recovering;

/// <summary>A node of a <see cref="RecoveryWorld"/> through all its processes.</summary>
internal sealed class RecoveryNode(RecoveryWorld world, RaftMember member)
{
    private long _startAt;
    private bool _isDoomed;
    private bool _hasReturned;

    public RecoveryWorld World => world;

    public NodeId Id => member.Id;

    public bool IsWitness => !member.HoldsData;

    public SimulatedDisk Disk { get; } = new(world.Random.Next());

    public RecoveryProcess? Process { get; private set; }

    public int Crashes { get; private set; }

    public bool IsLost { get; private set; }

    public Guid DirectoryId => new(Id.Value, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1);

    /// <summary>Gets or sets whether it has obeyed the notice of a recovery.</summary>
    public bool HasStopped { get; set; }

    public void Step()
    {
        Process = HasStopped ? null : Process;
        if ((IsLost && !_hasReturned) || HasStopped || world.Milliseconds < _startAt)
        {
            return;
        }

        try
        {
            Process ??= new RecoveryProcess(this);
            Process.Step();
        }
        catch (StorageFailedException) when (_isDoomed)
        {
            LosePower();
        }
    }

    /// <summary>May cut the power at this point of the process.</summary>
    public void MayCrash(double chance)
    {
        if (world.CrashesLeft > 0 && world.Random.Chance(chance))
        {
            (world.CrashesLeft, _isDoomed) = (world.CrashesLeft - 1, true);
            throw new StorageFailedException("The power is gone.", new IOException());
        }
    }

    public void LosePower()
    {
        world.Write($"{Id} loses power");
        (Process, _isDoomed, Crashes) = (null, false, Crashes + 1);
        _startAt = world.Milliseconds + world.Random.LogBetween(20, 2_000);
        Disk.EndProcess();
        Disk.LosePower(new PowerLoss(world.Pick(Enum.GetValues<SectorLoss>()), world.Pick(Enum.GetValues<NameLoss>())));
    }

    public void Lose()
    {
        world.Write($"{Id} is lost");
        if (Process is not null)
        {
            world.Returns.Losing(Process);
        }

        (Process, IsLost, _hasReturned) = (null, true, false);
    }

    /// <summary>Starts a lost node again from its disk.</summary>
    public void Return()
    {
        _hasReturned = true;
        LosePower();
    }
}
