using System.Text;
using Microsoft.Extensions.Time.Testing;
using Replication.Patterns.Queues;

namespace Replication.AspNetCore.Tests.Queues;

/// <summary>The stored format, the clock and the window, without a store.</summary>
public sealed class QueuePartsTests
{
    private static readonly QueueKeys Keys = new("work");

    [Fact]
    public void Version_1_has_these_keys_and_values()
    {
        StoredMessage message = new("[1]"u8.ToArray()) { Due = 1_800_000_000_000 };

        Assert.Equal(
            [
                """_queues/work/v1/msg/{a/b}={"due":1800000000000,"failures":null,"data":[1]}""",
                "_queues/work/v1/wait/01800000000000/{a/b}=",
                """_queues/work/v1/msg/{t}a{t}={"due":5,"failures":2,"traceparent":"p","tracestate":"s","data":[1]}""",
                "_queues/work/v1/wait/00000000000005/{t}a{t}=",
            ],
            Keys.Store("a/b", message)
                .Concat(Keys.Store("a{t}", message with { Due = 5, Failures = 2, TraceParent = "p", TraceState = "s" }))
                .Select(put => $"{TestCluster.Text(put.Key)}={TestCluster.Text(put.Value)}"));
        Assert.Equal(
            ["_queues/work/v1/claim/{0}a}", "_queues/work/v1/dead/{a}", "_queues/work/v1/owner/{a}"],
            new[] { Keys.Claim("a}"), Keys.Dead("a"), Keys.Owner("a") }.Select(Encoding.UTF8.GetString));
    }

    [Fact]
    public void Any_id_comes_back_from_its_keys_and_damage_is_never_taken_for_another_form()
    {
        Random random = new(7);
        for (int round = 0; round < 5000; round++)
        {
            string id = random.GetString("{}/a0ü~ ", random.Next(1, 7));
            long due = random.NextInt64(99_999_999_999_999);
            byte[] key = Keys.Waiting(due, id);
            Assert.Equal(new("work", QueueKeyKind.Waiting, id, due), QueueKeys.Parse(key));
            Assert.Equal(PartitionKey.PartitionOf(key, 64), PartitionKey.PartitionOf(Keys.Message(id), 64));

            key[random.Next(key.Length)] = (byte)random.Next(256);
            key = key[..(key.Length - random.Next(3))];
            if (QueueKeys.Parse(key) is { } other)
            {
                Assert.Equal(key, new QueueKeys(other.Queue).Waiting(other.Due, other.Id));
            }

            byte[] value = new StoredMessage("""{"a":1}"""u8.ToArray()) { Due = due, Failures = round }.Encode();
            Assert.Equal(value, StoredMessage.TryDecode(value)!.Encode());
            value[random.Next(value.Length)] = (byte)random.Next(256);
            Assert.True(StoredMessage.TryDecode(value) is null or { Due: >= 0, Failures: >= 0 });
        }
    }

    [Fact]
    public void The_clock_bounds_the_stores_time_until_its_sample_is_old_or_the_machine_was_suspended()
    {
        FakeTimeProvider time = new();
        StoreClock clock = new(time);
        Assert.False(clock.IsFresh);

        Observe(logTime: 1000, roundTrip: 10);
        Assert.Equal((1000, 1012, 1112), (clock.DueAfter(default), clock.Latest, clock.DueAfter(Milliseconds(100))));

        // A slow commit widens nothing, but one that contradicts the bounds replaces them.
        Observe(logTime: 1500, roundTrip: 1000);
        Assert.Equal((1999, 2013), (clock.Earliest, clock.Latest));
        Observe(logTime: 9000, roundTrip: 1000);
        Assert.Equal((true, 9000), (clock.IsFresh, clock.Earliest));
        time.Advance(Waiting.Minute);
        Assert.False(clock.IsFresh);

        SkippingClock suspended = new();
        StoreClock other = new(suspended);
        other.Observe(default, other.Start());
        suspended.Shift(TimeSpan.FromSeconds(5));
        Assert.False(other.IsFresh);

        void Observe(long logTime, int roundTrip)
        {
            long sentAt = clock.Start();
            time.Advance(Milliseconds(roundTrip));
            clock.Observe(new(1, 1, 1, HybridTimestamp.FromUnixMilliseconds(logTime)), sentAt);
        }
    }

    [Fact]
    public void The_window_stays_bounded_and_loses_no_message_while_its_watch_lags()
    {
        Random random = new(3);
        SortedDictionary<string, long> store = new(StringComparer.Ordinal);
        Queue<KeyValueChange> watch = [];
        DueWindow window = new(Keys);
        for (int round = 0; round < 400 || store.Count > 0; round++)
        {
            for (int left = round >= 400 ? 0 : round % 100 == 0 ? 3000 : 5; left > 0; left--)
            {
                long due = random.Next(10_000);
                Change(Keys.Waiting(due, $"{round}-{left}"), due);
            }

            window.Apply([.. Enumerable.Range(0, random.Next(watch.Count + 1)).Select(_ => watch.Dequeue())]);
            while (window.NextRead is { } query)
            {
                window.Extend(KeyValuePage.Take(
                    store.Keys.Select(key => new KeyValueItem { Key = TestCluster.Bytes(key) })
                        .Where(item => query.Range.Contains(item.Key.Span)), query.Limit));
            }

            Assert.InRange(window.Count, 0, DueWindow.Capacity);
            List<Ticket> chosen = window.Choose("me", now: 10_000, default, 50, random);
            Assert.False(watch.Count == 0 && store.Count > 0 && chosen.FirstOrDefault()?.Due != store.First().Value);
            chosen.RemoveAll(ticket => !store.ContainsKey(TestCluster.Text(ticket.Key)));
            chosen.ForEach(ticket => Change(ticket.Key, null));
            window.Remove(chosen);
        }

        void Change(byte[] key, long? due)
        {
            _ = due is long time ? store.TryAdd(TestCluster.Text(key), time) : store.Remove(TestCluster.Text(key));
            watch.Enqueue(new() { IsDelete = due is null, Item = new() { Key = key } });
        }
    }

    [Fact]
    public void Owners_choose_different_messages_until_one_leaves_its_share_waiting()
    {
        DueWindow window = new(Keys);
        byte[][] keys =
            [Keys.Owner("a"), Keys.Owner("b"), .. Enumerable.Range(0, 100).Select(due => Keys.Waiting(due, "x"))];
        window.Extend(new() { Items = [.. keys.Select(key => new KeyValueItem { Key = key })] });

        Assert.Equal(Enumerable.Range(0, 50), DuesOf("a", default).Concat(DuesOf("b", default)).Order());
        Assert.InRange(DuesOf("a", default).Length, 10, 40);
        Assert.Equal(Enumerable.Range(0, 50), DuesOf("a", DueWindow.StealAfter).Order());

        int[] DuesOf(string owner, TimeSpan at) =>
            [.. window.Choose(owner, now: 49, at, 100, new(1)).Select(ticket => (int)ticket.Due)];
    }

    private static TimeSpan Milliseconds(int count) => TimeSpan.FromMilliseconds(count);
}
