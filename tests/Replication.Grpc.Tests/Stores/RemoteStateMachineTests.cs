using System.Buffers;
using Recipes;
using Replication.Hosting;
using Replication.StateMachines;

namespace Replication.Grpc.Tests.Stores;

public sealed class RemoteStateMachineTests : SingleNodeTest
{
    private static readonly byte[] One = BitConverter.GetBytes(1L);

    [Fact]
    public async Task Remote_and_embedded_callers_share_a_machine_and_a_retry_is_executed_once()
    {
        Assert.Equal(5, await StateMachineRecipes.UseEmbeddedAsync(Host));
        Assert.Equal(10, await StateMachineRecipes.UseRemoteAsync(Client));
        RemoteStateMachine counter = Client.StateMachine("counter");
        ClientSession session = await counter.OpenSessionAsync();
        RequestId request = session.Next();

        StateMachineResult first = await Host.StateMachine<Counter>("counter").ProposeAsync(One, request);
        StateMachineResult retry = await counter.ProposeAsync(One, request);

        Assert.Equal(11, BitConverter.ToInt64(retry.Result.Span));
        Assert.Equal((first.Id, first.Timestamp, 1), (retry.Id, retry.Timestamp, retry.DataCopies));
        Assert.True(await counter.CloseSessionAsync(session));
        Assert.Equal(RejectReason.SessionExpired, (await counter.TryProposeAsync(One, session.Next())).Reason);
        Assert.Equal(
            RejectReason.CopyRuleUnmet, (await counter.WithAcknowledgement(new(2, 1, [])).TryProposeAsync(One)).Reason);
    }

    [Theory]
    [InlineData("private")]
    [InlineData("kv")]
    public async Task A_group_that_has_not_opted_in_is_not_served(string group)
    {
        await MissingAsync("IRemotelyAccessible", Client.StateMachine(group).TryProposeAsync(One));
        await MissingAsync("IRemotelyAccessible", Client.StateMachine(group).QueryAsync(One));
        await MissingAsync("IRemotelyAccessible", Client.StateMachine(group).OpenSessionAsync());
        await MissingAsync("no replicated log", Client.ReplicatedLog(group).TryAppendAsync(One));
    }

    [Fact]
    public async Task Bad_input_is_refused_and_the_node_keeps_running()
    {
        RemoteStateMachine faulty = Client.StateMachine("faulty");
        await RefusedAsync("command.Length", Client.StateMachine("counter").TryProposeAsync(new byte[3]));
        await RefusedAsync("CommandBytesMax", faulty.TryProposeAsync(new byte[5 << 20]));
        await RefusedAsync("FormatException", faulty.TryProposeAsync(One));
        await RefusedAsync("IndexOutOfRangeException", faulty.QueryAsync(default));
        await RefusedAsync("the limit is", faulty.QueryAsync(new byte[] { 4 }));
        Assert.Equal(3 << 20, (await faulty.QueryAsync(new byte[] { 3 })).Length);
        Assert.Equal(5, await StateMachineRecipes.UseRemoteAsync(Client));
    }

    [Fact]
    public async Task A_validating_machine_checks_embedded_and_remote_proposals()
    {
        await Assert.ThrowsAnyAsync<ArgumentException>(
            async () => await Host.StateMachine<Counter>("counter").TryProposeAsync(new byte[3]));
        ArgumentException error = await Assert.ThrowsAsync<ArgumentException>(
            async () => await Host.StateMachine<IStateMachine>("strict").TryProposeAsync(One));
        Assert.IsType<FormatException>(error.InnerException);
        await RefusedAsync("FormatException", Client.StateMachine("strict").TryProposeAsync(One));

        Assert.Equal(5, await StateMachineRecipes.UseEmbeddedAsync(Host));
    }

    protected override void Define(ReplicaHostDefinition definition)
    {
        definition.StateMachines["counter"] = new Counter();
        definition.StateMachines["private"] = new PrivateMachine();
        definition.StateMachines["faulty"] = new FaultyMachine();
        definition.StateMachines["strict"] = new StrictMachine();
    }

    private static async Task RefusedAsync<T>(string message, ValueTask<T> call) => Assert.Contains(
        message, (await Assert.ThrowsAsync<ArgumentException>(call.AsTask)).Message, StringComparison.Ordinal);

    private static async Task MissingAsync<T>(string message, ValueTask<T> call) => Assert.Contains(
        message, (await Assert.ThrowsAsync<GroupNotFoundException>(call.AsTask)).Message, StringComparison.Ordinal);

    private class PrivateMachine : IStateMachine
    {
        public void Apply(in ApplyContext context, ReadOnlySpan<byte> command, IBufferWriter<byte> result) =>
            throw new InvalidOperationException("No command may reach this machine.");

        public IStateMachineSnapshot CaptureSnapshot() => new Counter().CaptureSnapshot();

        public void RestoreSnapshot(Stream source)
        {
        }
    }

    private sealed class StrictMachine : PrivateMachine, IValidatingStateMachine, IRemotelyAccessible
    {
        void IValidatingStateMachine.ValidateCommand(ReadOnlySpan<byte> command) => throw new FormatException();

        void IRemotelyAccessible.ValidateCommand(ReadOnlySpan<byte> command)
        {
        }

        public void Query(ReadOnlySpan<byte> query, IBufferWriter<byte> result) => result.Write(query);
    }

    private sealed class FaultyMachine : PrivateMachine, IRemotelyAccessible
    {
        public void ValidateCommand(ReadOnlySpan<byte> command) => throw new FormatException();

        public void Query(ReadOnlySpan<byte> query, IBufferWriter<byte> result) =>
            result.Write(new byte[query[0] << 20]);
    }
}
