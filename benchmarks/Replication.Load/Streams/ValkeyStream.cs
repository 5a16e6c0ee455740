using System.Text;
using Replication.Load.Valkey;

namespace Replication.Load.Streams;

/// <summary>A Valkey stream whose entries have one field.</summary>
internal sealed class ValkeyStream(ValkeySystem valkey) : EventStream("valkey")
{
    private static readonly ReadOnlyMemory<byte>[] Add = ValkeyConnection.Words("XADD events * v");
    private readonly ValkeyWriter _writer = valkey.OpenWriter();

    public override async Task AppendAsync(int count)
    {
        await PipelineAsync(
            count,
            record => ValueTask.FromResult(_writer.WriteAsync(Add[0], Add[1], Add[2], Add[3], record)),
            write => new ValueTask(write));

        // Leaves the writer's thread, which must not run what follows.
        await Task.Yield();
    }

    public override Task ReplayAsync() => VerifyAsync(Read().ToAsyncEnumerable(), record => record);

    private IEnumerable<byte[]> Read()
    {
        using ValkeyConnection connection = valkey.Connect();
        ValkeyReplies replies = connection.Replies;
        string last = "0";
        while (connection.Call($"XRANGE events ({last} + COUNT {InFlight}").ReadNumber() is > 0 and var count)
        {
            for (int i = 0; i < count; i++)
            {
                // An entry is [id, [field, value]].
                replies.ReadNumber();
                last = Encoding.ASCII.GetString(replies.ReadText());
                replies.ReadNumber();
                replies.ReadText();
                yield return replies.ReadText().ToArray();
            }
        }
    }
}
