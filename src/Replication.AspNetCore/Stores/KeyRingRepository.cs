using System.Globalization;
using System.Xml.Linq;
using Microsoft.AspNetCore.DataProtection.Repositories;
using Replication.Errors;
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
    private readonly HashSet<string?> _hidden = [];
    private long? _lastSeen;
    private volatile Entry? _newestRead;

    public IReadOnlyCollection<XElement> GetAllElements()
    {
        lock (_gate)
        {
            List<Entry> entries = Read(open());
            (_lastSeen, _newestRead) = (LastOf(entries), entries.LastOrDefault());
            return [.. entries.Select(entry => entry.Element).Where(element => !_hidden.Contains(IdOf(element)))];
        }
    }

    /// <summary>Tells whether the store has lost the newest element that the framework has read.</summary>
    public async Task<bool> WasReplacedAsync(CancellationToken cancellationToken) => _newestRead is { } known
        && known.Text != await open()
            .GetStringAsync(KeyOf(known.Number), ReadConsistency.ConsistentPrefix, cancellationToken)
            .ConfigureAwait(false);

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
                    isStored = TryAppend(open(), new XElement(element));
                }
                while (!isStored);
            }
            catch (NotPrimaryException error) when (error.IsFromStandby)
            {
                // The primary rotates the keys. An error here would keep the framework from using the current one.
                if (!IsRotation(element, Read(open())))
                {
                    throw;
                }
            }
        }
    }

    private static long LastOf(List<Entry> entries) => entries is [.., var last] ? last.Number : 0;

    private static DateTimeOffset? ActivationOf(XElement element) => (DateTimeOffset?)element.Element(Activation);

    private static string? IdOf(XElement element) => (string?)element.Attribute("id");

    private static string KeyOf(long number) => $"{Prefix}{number:D10}";

    private static bool IsRotation(XElement element, List<Entry> entries) => ActivationOf(element) is { } start
        && entries.Exists(entry => (DateTimeOffset?)entry.Element.Element("expirationDate") == start);

    private static List<Entry> Read(IKeyValueStore store) =>
    [
        .. StandbyReads
            .ReadAsync(level => store.EnumeratePagesAsync(new(KeyRange.Prefix(Prefix)), level).ToListAsync().AsTask())
            .GetAwaiter().GetResult()
            .SelectMany(page => page.Items)
            .Select(item => new Entry(
                long.Parse(item.Key.Span[Prefix.Length..], CultureInfo.InvariantCulture), item.ValueAsString())),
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
        string key = KeyOf(number);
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
            _hidden.Add(IdOf(element));
        }

        return true;
    }

    private sealed record Entry(long Number, string Text)
    {
        public XElement Element { get; } = XElement.Parse(Text);
    }
}
