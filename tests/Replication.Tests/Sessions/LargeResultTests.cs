using Replication.Groups.Resources;
using Replication.Hosting;
using Replication.Runtime;
using Replication.StateMachines;
using Replication.Tests.StateMachines;
using static Replication.Tests.StateMachines.TestReplica;

namespace Replication.Tests.Sessions;

public sealed class LargeResultTests
{
    [Fact]
    public void A_checkpoint_takes_a_large_result_out_of_memory()
    {
        using TestReplica replica = new();
        byte[] get = Command(new RequestId(replica.OpenSession(1, TimeSpan.FromHours(1)), 1, 0), Read("key"));
        replica.Apply(1, Command(Put("key", new string('a', 500_000))));
        byte[] first = replica.Apply(1, get).Body.ToArray();
        replica.Apply(1, Command(Put("key", "short")));
        Assert.Equal(first.Length, replica.Machine.UnwrittenBytes - replica.Engine.UnwrittenBytes);

        replica.Checkpoint();

        Assert.Equal(0, replica.Machine.UnwrittenBytes);
        Assert.InRange(replica.Machine.SessionBytes, 1, 1000);
        Assert.Null(replica.Machine.Sessions.InOrder()[0].Results().Single().Large!.Bytes);
        Assert.True(replica.Machine.ReadsDisk(get));
        Assert.Equal(first, replica.Apply(1, get).Body.ToArray());
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Retries_get_the_same_results_at_every_stage_of_a_checkpoint(int seed)
    {
        Random random = new(seed);
        using TestReplica inMemory = new();
        using TestReplica replica = new();
        void Both(byte[] command) =>
            Assert.Equal(inMemory.Apply(1, command).Body.ToArray(), replica.Apply(1, command).Body.ToArray());
        long sequence = 0;
        void Write()
        {
            Both(Command(Put("key", random.GetHexString(random.Next(1 << random.Next(9, 18))))));
            sequence++;
            for (int i = 0; i < 8; i++)
            {
                long floor = Math.Max(1, sequence - 8);
                RequestId request = new(random.Next(1, 3), random.NextInt64(floor, sequence + 1), floor);
                Both(Command(request, Read("key")));
            }
        }

        Both(CommandEnvelope.ForOpening(TimeSpan.FromHours(1)).ToPayload([]));
        Both(CommandEnvelope.ForOpening(TimeSpan.FromHours(1)).ToPayload([]));
        for (int round = 0; round < 6; round++)
        {
            byte[] expected = SessionedStateMachine.WithSessions(Bytes("own"), inMemory.Machine.Sessions).ToArray();
            IBackgroundWork work = replica.Machine.CaptureCheckpoint(replica.AppliedId, Bytes("own"));
            Write();
            work.Run();
            Write();
            work.Completed();
            Assert.Equal(expected, replica.Engine.CheckpointAttachment.ToArray());
            Write();
        }

        replica.Checkpoint();
        replica.Restart();
        Write();
        using TestReplica copy = new();
        replica.SendTo(copy);
        copy.Install();
        Assert.True(copy.Machine.Sessions.LargeBytes > 0);
        Assert.Equal(inMemory.StateHash(), copy.StateHash());
    }

    [Fact]
    public void A_waiting_export_holds_no_large_result_and_an_installation_counts_them()
    {
        SharedMemory sessions = new();
        InMemoryFileSystem files = new();
        using TestReplica replica = new(files: files);
        using TestReplica copy = new(turn: new SessionTableTurn(sessions));
        long session = replica.OpenSession(1, TimeSpan.FromHours(1));
        replica.Apply(1, Command(Put("key", new string('a', 500_000))));
        replica.Apply(1, Command(new RequestId(session, 1, 0), Read("key")));
        replica.Checkpoint();
        byte[] expected = replica.SessionBytes();

        long before = GC.GetAllocatedBytesForCurrentThread();
        IBackgroundWork export = replica.Machine.CaptureExport(replica.AppliedId, Bytes("own"), "sent", 0);
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 100_000);
        replica.Apply(1, Command(Put("key", "short")));
        replica.Checkpoint(new byte[1000]);
        export.Run();
        export.Completed();

        using IFile sent = files.Open("sent", FileOpenMode.Existing);
        byte[] bytes = new byte[sent.Length];
        sent.Read(0, bytes);
        copy.Receive(bytes);
        long counted = 0;
        IBackgroundWork install = copy.Machine.CaptureInstall(ReceivedPath, (_, _) => counted = sessions.Bytes);
        install.Run();
        install.Completed();
        Assert.InRange(counted, 500_000, 501_000);
        Assert.Equal(0, sessions.Bytes);
        Assert.Equal(expected, copy.SessionBytes());
    }

    private static KeyValueOperation Read(string key) => Get(KeyValueOperationKind.Get, key);
}
