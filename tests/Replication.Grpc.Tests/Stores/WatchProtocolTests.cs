using Grpc.Core;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Tests.Stores;

/// <summary>What a node sends on a <c>WatchMany</c> stream.</summary>
[Trait("Size", "Large")]
public sealed class WatchProtocolTests : SingleNodeTest
{
    private const uint Wide = 1 << 20;

    private readonly List<WatchEvent> _events = [];
    private AsyncDuplexStreamingCall<WatchCommands, WatchEvents>? _call;

    [Fact]
    public async Task Watches_of_the_same_keys_share_one_event_unless_they_have_no_window()
    {
        long before = await PutAsync("other");
        await SendAsync(Start(1, "k", Wide), Start(2, "k", Wide), Start(3, "k", 0));
        await ReadUntilAsync(() => _events.Sum(each => each.Ids.Count) == 2 && _events.Exists(each => each.Id == 3));
        await SendAsync(new WatchCommand { Id = 3, Next = true });

        // A mark shows that both follow the end of the history.
        await PutAsync("other");
        await ReadUntilAsync(() => MarkOf(1) > before && MarkOf(2) > before);
        _events.Clear();
        await PutAsync("k");

        await ReadUntilAsync(() => RevisionsOf(1).Length + RevisionsOf(2).Length + RevisionsOf(3).Length == 3);
        Assert.Equal(2, Assert.Single(_events, each => each is { HasResponse: true, Id: 0 }).Ids.Count);
        Assert.Empty(Assert.Single(_events, each => each.Id == 3).Ids);
    }

    [Fact]
    public async Task A_watch_gets_responses_up_to_its_credit_and_no_mark_while_it_is_behind()
    {
        long first = await PutAsync("k");
        for (int i = 1; i < 6; i++)
        {
            await PutAsync("k");
        }

        long last = await PutAsync("other");
        await SendAsync(Start(1, "k", 2500, first), Start(2, "k", 0, first), Start(3, "k", Wide, first));
        await ReadUntilAsync(() => RevisionsOf(1).Length >= 3 && _events.Exists(each => each.Id == 2));
        await SendAsync(new WatchCommand { Id = 2, Next = true });
        await ReadUntilAsync(() => RevisionsOf(2).Length >= 1 && RevisionsOf(3).Length == 6);
        await PutAsync("other");
        await ReadUntilAsync(() => MarkOf(3) > last);

        Assert.Equal((3, 1), (RevisionsOf(1).Length, RevisionsOf(2).Length));
        Assert.Equal((0L, 0L), (MarkOf(1), MarkOf(2)));

        await SendAsync(new WatchCommand { Id = 1, Credit = Wide });
        await ReadUntilAsync(() => RevisionsOf(1).Length >= 6);
        Assert.Equal(Enumerable.Sequence(first, first + 5, 1), RevisionsOf(1));
    }

    private static WatchCommand Start(ulong id, string key, uint window, long from = 0) => new()
    {
        Id = id,
        WindowBytes = window,
        AcceptsMarks = true,
        Start =
            new() { Group = "kv", Keys = new() { Key = RawStoreTests.Bytes(key) }, FromRevision = from, MaxBytes = 1 },
    };

    private async Task<long> PutAsync(string key) => (await StoreOf(isRemote: false).FillAsync(key, 1000)).Revision;

    private Task SendAsync(params WatchCommand[] commands) =>
        (_call ??= Channel.History.WatchMany()).RequestStream.WriteAsync(new() { Commands = { commands } });

    private async Task ReadUntilAsync(Func<bool> holds)
    {
        using CancellationTokenSource patience = new(Wait.Patience);
        while (!holds())
        {
            Assert.True(await _call!.ResponseStream.MoveNext(patience.Token));
            _events.AddRange(_call.ResponseStream.Current.Events);
        }
    }

    private long[] RevisionsOf(ulong id) =>
    [
        .. _events.Where(each => each.Id == id || each.Ids.Contains(id))
            .SelectMany(each => ChangesResponse.Parser.ParseFrom(each.Response).Changes)
            .Select(change => change.Item.ModRevision),
    ];

    private long MarkOf(ulong id) => _events.Where(each => each.HasMark && each.Ids.Contains(id))
        .Select(each => ChangesResponse.Parser.ParseFrom(each.Mark).Header.Position.Revision).LastOrDefault();
}
