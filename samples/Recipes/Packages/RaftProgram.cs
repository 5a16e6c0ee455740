using Replication.Raft;
using Replication.Raft.Primitives;

namespace Recipes.Packages;

public static class RaftProgram
{
    public static string Run()
    {
        // snippet: program
        NodeId self = new(1);
        RaftConfig config = new() { NodeId = self, Founders = new([new(self)]), Seed = 1 };
        Instant now = new(0);
        RaftCore core = new(config, new RaftRecovery(), now);

        now += config.ElectionTimeoutMax;
        Step(TimePassed.Instance); // The only voter elects itself, and appends an empty entry.
        Step(new Propose { Entries = new EntryHeader[] { new(default, EntryKind.Command, SizeBytes: 5) } });
        string state = $"{core.Status.Role}, committed up to {core.Status.CommitIndex}";
        Console.WriteLine(state); // Leader, committed up to 2

        void Step(RaftInput input)
        {
            RaftOutput output = core.Step(input, now);
            if (output.HasSomethingToPersist)
            {
                // A real driver first writes and flushes the output's hard state and entries.
                Step(new Persisted(output.PersistSequence));
            }
        }

        // end
        return state;
    }
}
