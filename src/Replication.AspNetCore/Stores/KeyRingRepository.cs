using System.Globalization;
using System.Xml.Linq;
using Microsoft.AspNetCore.DataProtection.Repositories;
using Replication.Kv;

namespace Replication.Stores;

/// <summary>Keeps Data Protection's keys and revocations as numbered XML values. Thread-safe.</summary>
/// <remarks>Instances that find no usable key each create one, use the newest that they see, and cache that for a day.
/// The first would then refuse the others' cookies. So a key that lost this race is stored as the older one. It is also
/// hidden from its creator, because the framework remembers the original date.</remarks>
internal sealed class KeyRingRepository(Func<IKeyValueStore> open) : IXmlRepository
{
    private const string Prefix = "key-ring/";
    private const string Activation = "activationDate";

    // The clock skew that the framework allows between instances.
    private static readonly TimeSpan RaceWindow = TimeSpan.FromMinutes(5);

    private readonly Lock _gate = new();
    private readonly HashSet<long> _hidden = [];
    private long? _lastSeen;

    public IReadOnlyCollection<XElement> GetAllElements()
    {
        lock (_gate)
        {
            List<Entry> entries = Read(open());
            _lastSeen = LastOf(entries);
            return [.. entries.Where(entry => !_hidden.Contains(entry.Number)).Select(entry => entry.Element)];
        }
    }

    public void StoreElement(XElement element, string friendlyName)
    {
        lock (_gate)
        {
            // Each lost attempt means that another instance has stored its element.
            bool isStored;
            do
            {
                isStored = TryAppend(open(), new XElement(element));
            }
            while (!isStored);
        }
    }

    private static long LastOf(List<Entry> entries) => entries is [.., var last] ? last.Number : 0;

    private static DateTimeOffset? ActivationOf(XElement element) => (DateTimeOffset?)element.Element(Activation);

    private static List<Entry> Read(IKeyValueStore store) =>
    [
        .. store.EnumeratePagesAsync(new RangeQuery(KeyRange.Prefix(Prefix)), ReadConsistency.Linearizable)
            .ToBlockingEnumerable()
            .SelectMany(page => page.Items)
            .Select(item => new Entry(
                long.Parse(item.Key.Span[Prefix.Length..], CultureInfo.InvariantCulture),
                XElement.Parse(item.ValueAsString()))),
    ];

    private bool TryAppend(IKeyValueStore store, XElement element)
    {
        List<Entry> entries = Read(store);
        DateTimeOffset? rival = entries.Where(entry => entry.Number > _lastSeen)
            .Select(entry => ActivationOf(entry.Element))
            .FirstOrDefault(date => (date - ActivationOf(element))?.Duration() <= RaceWindow);
        if (rival is not null)
        {
            // In a rotation, an instance that refreshes between the two dates would choose the hidden key.
            element.SetElementValue(Activation, rival.Value.AddTicks(-1));
        }

        long number = LastOf(entries) + 1;
        string key = $"{Prefix}{number:D10}";
        KeyValueTransaction append = new KeyValueTransaction()
            .If(TxnCondition.CreateRevision(key, TxnComparison.Equal, 0))
            .Then(TxnOperation.Put(key, element.ToString(SaveOptions.DisableFormatting)));
        if (!store.CommitAsync(append).AsTask().GetAwaiter().GetResult().EnsureCommitted().Succeeded)
        {
            return false;
        }

        _lastSeen = number;
        if (rival is not null)
        {
            _hidden.Add(number);
        }

        return true;
    }

    private sealed record Entry(long Number, XElement Element);
}
