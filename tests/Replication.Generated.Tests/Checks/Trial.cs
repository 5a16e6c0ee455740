using System.Text;
using System.Text.Json;

namespace Replication.Generated;

/// <summary>Checks one family on a node.</summary>
internal sealed class Trial
{
    private readonly Node _node;
    private readonly Report _report;

    public Trial(Family family, Bindings bindings, Node node, Report report)
    {
        (Family, Bindings, _node, _report) = (family, bindings, node, report);
        Random = Dice.For(family.Seed, 1);
        Values = new(bindings, Random);
        Dictionary<Settings, JsonSerializerOptions?> options = [];
        Instances = Array.ConvertAll(family.Releases, release =>
        {
            // Without reflection, an application has to pass options.
            Settings settings = bindings.IsCompiled && release.Settings == Settings.LibraryDefaults
                ? Settings.Own | Settings.Web
                : release.Settings;
            options.TryAdd(settings, settings.Has(Settings.Own) ? settings.ToOptions(bindings.Resolver) : null);
            Client client = bindings.Clients[release.Type.Code];
            client.Open(node, Prefix, options[settings]);
            return new Instance(this, release, client, new(bindings, Values, settings));
        });
    }

    public Family Family { get; }

    public Bindings Bindings { get; }

    public Random Random { get; }

    public Values Values { get; }

    public Instance[] Instances { get; }

    public IKeyValueStore Store => _node.Store;

    public string Prefix => $"{Family.Seed}/";

    /// <summary>Gets the JSON of each item, as <see cref="ReadStoredAsync"/> last saw it.</summary>
    public Dictionary<string, string?> Stored { get; } = [];

    public void Count(string what) => _report.Count(what);

    public async Task<string?> ReadStoredAsync(string id) => Stored[id] = await Store.GetStringAsync(Prefix + id);

    public async Task PutStoredAsync(string id, string json)
    {
        await Store.PutAsync(Prefix + id, Encoding.UTF8.GetBytes(json));
        Stored[id] = json;
    }

    public async Task RunAsync()
    {
        // Each release leaves up to two items, on which the other checks build.
        foreach ((int index, Instance instance) in Instances.Index())
        {
            await instance.WriteAsync(Channel.Add, $"{index}a");
            await instance.WriteAsync(Random.Pick(Channel.Upsert, Channel.TransactionUpsert), $"{index}b");
            Count("types");
        }

        foreach ((int older, int newer) in new[] { (0, 1), (1, 2), (0, 2) })
        {
            // After a member is removed, the newer release is the one that does not know it.
            (int author, int editor) = Random.OneIn(4) ? (older, newer) : (newer, older);
            if ((Stored[$"{author}a"] ?? Stored[$"{author}b"]) is { } json)
            {
                await PutStoredAsync($"pair{older}{newer}", json);
                await new PairCheck(this, Instances[author], Instances[editor], $"pair{older}{newer}").RunAsync();
            }

            Count("pairs");
        }

        if (Family.Index is { } plan)
        {
            await new IndexCheck(this, plan).RunAsync();
        }

        await CheckHelpersAsync(Random.Pick(Instances));
    }

    private async Task CheckHelpersAsync(Instance instance)
    {
        // A message, and the root of a put, store a derived class whole, for a reader that names that class.
        Channel channel = Random.OneIn(10) ? Channel.Event : Random.Pick(Channel.Put, Channel.Log);
        if ((channel == Channel.Put ? [instance.Type] : instance.Type.Closure())
            .Any(shape => shape is Composite { Subtypes: not [], Polymorphism: not Polymorphism.Discriminated }))
        {
            return;
        }

        await instance.WriteAsync(channel, "helper");
        Count($"writes as {channel}");
        if (Family.UsesMessagePack && !Bindings.IsCompiled && instance.Type.Subtypes is [])
        {
            await instance.WriteAsync(Channel.MessagePack, "packed");
            Count("writes as MessagePack");
        }
    }
}
