using System.Diagnostics;
using System.Text;
using System.Text.Json.Nodes;
using KvProcesses.Processes;
using Replication.Cli.Settings;

namespace Replication.ProcessTests.Commands;

public sealed class LogCommandTests : ToolTestBase
{
    private static readonly string[] Dev = ["--nodes=1", "--logs=e"];

    [Fact]
    public Task Batches_starts_trims_and_retention() => WithDevAsync(Dev, async () =>
    {
        Assert.Equal("1\n2\n", await LogAsync("append e a b --batch --header k=v=1 --expected-position 1"));
        await FailAsync(13, "is 3, not 1", Words("append e x --expected-position 1"));
        await FailAsync(2, "add --batch", Words("append e two words"));
        Assert.Equal("1\ta\tk=v=1\n2\tb\tk=v=1\n", await LogAsync("read e --since 1h --show-headers"));
        Assert.Empty(await LogAsync("read e --from end"));

        await FailAsync(2, "Nothing was trimmed", Words("trim e --before 20"));
        await LogAsync("trim e --before 2");
        await FailAsync(2, "The new limits remove the oldest", Words("retention e --max-bytes 1B"));
        await FailAsync(2, "'kv' is a group of another kind", Words("info kv"));
        Assert.Contains("waits for nobody", await LogAsync("retention e --max-bytes 1MiB --wait-up-to none"));
        Assert.EndsWith("standbys", (await LogAsync("retention e --max-age 7d --wait-up-to default")).TrimEnd());
        await LogAsync("retention e --max-age none --wait-up-to 2MiB");

        Assert.Equal("v=1", (string?)(await JsonAsync(Words("read e")))["headers"]!["k"]);
        JsonNode info = await JsonAsync(Words("info e"));
        Assert.Equal((2, 2), ((int)info["firstPosition"]!, (int)info["lastPosition"]!));
        Assert.Equal(
            """{"maxAgeMs":null,"maxBytes":1048576,"waitUpToBytes":2097152}""", info["retention"]!.ToJsonString());
    });

    [Fact]
    public Task A_consumer_commits_only_what_its_reader_has_taken() => WithDevAsync(Dev, async () =>
    {
        using ReplicationClient client = Connect();
        RemoteReplicatedLog log = client.ReplicatedLog("e");
        (await log.AppendBatchAsync([.. Enumerable.Repeat(new LogMessage("x"u8.ToArray()), 9)])).EnsureCommitted();
        Assert.Equal("1\tx\n2\tx\n", await LogAsync("read e --consumer c --limit 2"));

        Process closed = Start(Words("read e --consumer c"));
        Assert.Equal("3\tx\n4", await TakeAsync(closed));
        closed.StandardOutput.Close();
        Assert.Equal(0, await ExitCodeAsync(closed));

        Process stopped = Start(Words("read e --consumer c --follow"));
        Assert.Equal("4\tx\n5", await TakeAsync(stopped));
        PosixSignals.Send(stopped.Id, PosixSignals.Terminate);
        Assert.Equal(0, await ExitCodeAsync(stopped));

        JsonNode listed = await JsonAsync(Words("consumer list e"));
        Assert.Equal("4 5 inactive", $"{listed["position"]} {listed["lag"]} {listed["status"]}");
        await FailAsync(2, "will miss records", Words("trim e --before 9"));
        await log.TrimAsync(9);
        await FailAsync(11, "consumer reset e c --from start", Words("read e --consumer c"));
        await LogAsync("consumer reset e c --from start");
        Assert.Equal("9\tx\n", await LogAsync("read e --consumer c"));
        await LogAsync("consumer delete e c");
        Assert.Empty((await log.GetInfoAsync()).Consumers);

        // One line, and the first byte of the next.
        static async Task<string> TakeAsync(Process process)
        {
            byte[] bytes = new byte[5];
            await process.StandardOutput.BaseStream.ReadExactlyAsync(bytes).AsTask()
                .WaitAsync(Wait.Patience);
            return Encoding.UTF8.GetString(bytes);
        }
    });

    [Fact]
    public void Arguments_round_trip_and_other_text_is_a_format_error()
    {
        Random random = new(1);
        Encoding[] encodings = [new UTF8Encoding(false), Encoding.UTF8, Encoding.Unicode, Encoding.BigEndianUnicode];
        for (int i = 0; i < 500; i++)
        {
            string text = random.GetString("0129-:TZ.dh= é", random.Next(1, 24));
            var time = DateTimeOffset.FromUnixTimeMilliseconds(random.NextInt64(1L << 42)).ToOffset(new(2, 0, 0));
            Encoding encoding = encodings[i % encodings.Length];
            byte[] file = [.. encoding.Preamble, .. encoding.GetBytes($"{text}\r\n\n{text}")];

            Assert.Equal([text, text], LogText.Lines(file).Select(line => Encoding.UTF8.GetString(line)));
            Assert.Equal(text, LogText.Headers([$"name={text}"])["name"]);
            Assert.Equal(time, LogText.Start($"{time:O}").Time);
            Assert.Equal(i + 1, LogText.Start($" {i + 1}").Position);
            Assert.True(Record.Exception(() => LogText.Start(text)) is null or FormatException, text);
            Assert.True(Record.Exception(() => LogText.Since(text, time)) is null or FormatException, text);
        }
    }

    private static string[] Words(string line) => ["log", .. line.Split(' ')];

    private Task<string> LogAsync(string line) => SucceedAsync(Words(line));
}
