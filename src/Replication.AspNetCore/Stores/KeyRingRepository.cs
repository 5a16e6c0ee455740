using System.Globalization;
using System.Xml.Linq;
using Microsoft.AspNetCore.DataProtection.Repositories;

namespace Replication.Stores;

/// <summary>Keeps Data Protection's keys and revocations as numbered XML values. Thread-safe.</summary>
/// <remarks>Instances that find no usable key each create one, use the newest that they see, and cache that for a day.
/// The first would then refuse the others' cookies. So a key that lost this race is stored as the older one. It is also
/// hidden from its creator, because the framework remembers the original date.</remarks>
internal sealed class KeyRingRepository(HelperSource<PartitionedStore> source) : IXmlRepository
{
    public const string Prefix = "key-ring/";

    // The tag keeps the ring in one partition, so that a reader never misses an element before one that it sees.
    private const string TaggedPrefix = "{key-ring}/";
    private const string Activation = "activationDate";

    // The clock skew that the framework allows between instances.
    private static readonly TimeSpan RaceWindow = TimeSpan.FromMinutes(5);

    private readonly Lock _gate = new();
    private readonly HashSet<string?> _hidden = [];
    private long? _lastSeen;
    private volatile List<Entry> _lastRead = [];

    /// <summary>Gets whether the framework has read an element.</summary>
    public bool IsLoaded => _lastRead.Count > 0;

    // A request must not wait for a bootstrap.
    private HelperSource<PartitionedStore> Source =>
        source.Turns.IsStarted ? source : throw new InvalidOperationException(ReplicationNode.NotStarted);

    /// <summary>Tells whether the store has keys to read now, or is a primary that can take the first.</summary>
    public async Task<bool> CanLoadAsync(CancellationToken cancellationToken)
    {
        try
        {
            return source.Turns.IsStarted && await source.CallAsync(AskAsync, cancellationToken).ConfigureAwait(false);
        }
        catch (ReplicationException error) when (error is not (AccessDeniedException or GroupNotFoundException))
        {
            return false;
        }

        Task<bool> AskAsync(PartitionedStore store) => StandbyReads.ReadAsync(async level =>
            await store.PartitionFor(PrefixOf(store)).CountAsync(PrefixOf(store), level, cancellationToken)
                .ConfigureAwait(false) > 0
            || level == ReadConsistency.Linearizable);
    }

    public IReadOnlyCollection<XElement> GetAllElements()
    {
        lock (_gate)
        {
            List<Entry> entries = Read();
            (_lastSeen, _lastRead) = (LastOf(entries), entries);
            return [.. entries.Select(entry => entry.Element).Where(element => !_hidden.Contains(IdOf(element)))];
        }
    }

    /// <summary>Reads the newest element, which changes with every addition and replacement; null if there is none.
    /// </summary>
    public Task<string?> ReadNewestAsync(CancellationToken cancellationToken) =>
        ReadNewestAsync(ReadConsistency.ConsistentPrefix, cancellationToken);

    public Task<bool> IsPrimaryAsync(CancellationToken cancellationToken) => StandbyReads.ReadAsync(async level =>
    {
        await ReadNewestAsync(level, cancellationToken).ConfigureAwait(false);
        return level == ReadConsistency.Linearizable;
    });

    /// <summary>Tells whether the last read has found a key's secret without encryption.</summary>
    public bool IsInClear(Guid key) =>
        _lastRead.Exists(entry => IdOf(entry.Element) == $"{key}" && entry.Element.Descendants("masterKey").Any());

    public void StoreElement(XElement element, string friendlyName)
    {
        lock (_gate)
        {
            try
            {
                // Each lost attempt means that another instance has stored its element.
                bool isStored;
                do
                {
                    isStored = TryAppend(new XElement(element));
                }
                while (!isStored);
            }
            catch (NotPrimaryException error) when (error.IsFromStandby)
            {
                // The primary rotates the keys. An error here would keep the framework from using the current one.
                if (!IsRotation(element, Read()))
                {
                    throw;
                }
            }
        }
    }

    private static long LastOf(List<Entry> entries) => entries is [.., var last] ? last.Number : 0;

    private static DateTimeOffset? ActivationOf(XElement element) => (DateTimeOffset?)element.Element(Activation);

    private static string? IdOf(XElement element) => (string?)element.Attribute("id");

    private static string PrefixOf(PartitionedStore store) => store.Partitions.Count > 1 ? TaggedPrefix : Prefix;

    private static string KeyOf(PartitionedStore store, long number) => $"{PrefixOf(store)}{number:D10}";

    private static bool IsRotation(XElement element, List<Entry> entries) => ActivationOf(element) is { } start
        && entries.Exists(entry => (DateTimeOffset?)entry.Element.Element("expirationDate") == start);

    private static async Task<List<Entry>> ReadAsync(PartitionedStore store)
    {
        string prefix = PrefixOf(store);
        List<KeyValuePage> pages = await StandbyReads.ReadAsync(level => store.PartitionFor(prefix)
            .EnumeratePagesAsync(new(KeyRange.Prefix(prefix)), level).ToListAsync().AsTask()).ConfigureAwait(false);
        return
        [
            .. pages.SelectMany(page => page.Items).Select(item => new Entry(
                long.Parse(item.Key.Span[prefix.Length..], CultureInfo.InvariantCulture), item.ValueAsString())),
        ];
    }

    private static async Task<bool> AddAsync(PartitionedStore store, string key, string text)
    {
        KeyValueTransaction add = new KeyValueTransaction()
            .If(TxnCondition.CreateRevision(key, TxnComparison.Equal, 0)).Then(TxnOperation.Put(key, text));
        return (await store.TryCommitAsync(add).ConfigureAwait(false)).EnsureCommitted().Succeeded;
    }

    private T Call<T>(Func<PartitionedStore, Task<T>> call) => Source.CallAsync(call, default).GetAwaiter().GetResult();

    private Task<string?> ReadNewestAsync(ReadConsistency level, CancellationToken token) => Source.CallAsync(
        async store =>
        {
            RangeQuery newest = new(KeyRange.Prefix(PrefixOf(store))) { Reverse = true, Limit = 1 };
            KeyValuePage page =
                await store.PartitionFor(PrefixOf(store)).ReadRangeAsync(newest, level, token).ConfigureAwait(false);
            return page.Items is [var item] ? item.ValueAsString() : null;
        },
        token);

    private List<Entry> Read() => Call(ReadAsync);

    private bool TryAppend(XElement element)
    {
        List<Entry> entries = Read();
        DateTimeOffset? rival = entries.Where(entry => entry.Number > _lastSeen)
            .Select(entry => ActivationOf(entry.Element))
            .FirstOrDefault(date => (date - ActivationOf(element))?.Duration() <= RaceWindow);
        if (rival is not null)
        {
            // In a rotation, an instance that refreshes between the two dates would choose the hidden key.
            element.SetElementValue(Activation, rival.Value.AddTicks(-1));
        }

        long number = LastOf(entries) + 1;
        if (!Call(store => AddAsync(store, KeyOf(store, number), element.ToString(SaveOptions.DisableFormatting))))
        {
            return false;
        }

        _lastSeen = number;
        if (rival is not null)
        {
            _hidden.Add(IdOf(element));
        }

        return true;
    }

    private sealed record Entry(long Number, string Text)
    {
        public XElement Element { get; } = XElement.Parse(Text);
    }
}
