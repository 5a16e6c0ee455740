using System.Text.Json;

namespace Replication.Generated;

/// <summary>A broken guarantee.</summary>
/// <param name="kind">What is broken. A report has one example of each kind.</param>
/// <param name="message">The values involved.</param>
public sealed class FaultException(string kind, string message) : Exception(message)
{
    public string Kind => kind;
}

/// <summary>A running release. It checks that each of its writes comes back, or is refused for a reason.</summary>
internal sealed class Instance(Trial trial, Release release, Client client, Promises promises)
{
    public Release Release => release;

    public Composite Type => release.Type;

    public Client Client => client;

    public Promises Promises => promises;

    public static bool IsRefusal(Exception error) => error is not KeyValueStoreException
        && error is NotSupportedException or ArgumentException or InvalidOperationException or JsonException;

    /// <summary>Writes a new value, and returns whether it was accepted.</summary>
    public Task<bool> WriteAsync(Channel channel, string id) => WriteAsync(channel, id, trial.Values.Draw(Type));

    public Task<bool> WriteAsync(Channel channel, string id, object value, Func<Exception, bool>? excuses = null) =>
        CheckAsync(channel, id, note => client.SendAsync(channel, id, note(value)), excuses);

    public Task<bool> UpdateAsync(string id, Func<object, object> update, Func<Exception, bool> excuses) =>
        CheckAsync(null, id, note => client.UpdateAsync(id, read => note(update(read))), excuses);

    /// <summary>Reads an item, or returns null if this release cannot.</summary>
    public async Task<object?> TryReadAsync(string id)
    {
        try
        {
            return await client.ReceiveAsync(Channel.Add, id);
        }
        catch (Exception error) when (IsRefusal(error))
        {
            return null;
        }
    }

    private static bool IsPlain(Shape shape) => shape switch
    {
        Leaf leaf => leaf.Scalar.Code is "string" or "int" or "long" or "bool" or "double" or "Guid" or "Color",
        Generic generic => generic.Kind == Container.List || generic.Kind == Container.Array,
        Composite type => type is { Subtypes: [], Constructor: Constructor.Public, Parameters: [] }
            && type.Members.All(member => member is { Form: Form.Settable, Initial: null }),
        _ => false,
    };

    private async Task<bool> CheckAsync(
        Channel? channel, string id, Func<Func<object, object>, Task> write, Func<Exception, bool>? excuses)
    {
        string call = $"{channel?.ToString() ?? "Update"} of {Type.Code}";
        (object Value, List<(string, object?)> Data)? sent = null;
        string? before = trial.Stored.GetValueOrDefault(id);
        try
        {
            await write(value => (sent = (value, trial.Values.Describe(Type, value))).Value.Value);
        }
        catch (Exception error) when (IsRefusal(error))
        {
            trial.Count("writes refused");
            if (await trial.ReadStoredAsync(id) != before)
            {
                throw new FaultException("a refused write was stored", $"{call}: {error.Message}");
            }

            if (excuses?.Invoke(error) != true)
            {
                CheckRefusal(channel, sent?.Value, error, $"{call} over {before ?? "nothing"}");
            }

            return false;
        }

        if (channel is null or < Channel.Put && client.Status != JsonWriteStatus.Succeeded)
        {
            return client.Status == JsonWriteStatus.UniqueViolation
                ? false
                : throw new FaultException("a write failed", $"{call}: {client.Status}");
        }

        trial.Count("writes accepted");
        string? after = channel == Channel.MessagePack ? "MessagePack" : await trial.ReadStoredAsync(id);
        string? difference;
        string kind = "a value came back changed";
        try
        {
            object? read = await client.ReceiveAsync(channel ?? Channel.Add, id);
            difference = Values.Difference(sent!.Value.Data, trial.Values.Describe(Type, read));
        }
        catch (Exception error) when (error is not FaultException)
        {
            (kind, difference) = ("an accepted value is unreadable", error.Message);
        }

        return difference is null ? true : throw new FaultException(
            channel == Channel.MessagePack ? $"{kind} from MessagePack" : kind,
            $"{call} over {before ?? "nothing"} stored {after}: {difference}");
    }

    private void CheckRefusal(Channel? channel, object? value, Exception error, string call)
    {
        List<string> suspects = value is null ? [.. promises.InType(Type)] : promises.SuspectsIn(Type, value);
        if (channel == Channel.MessagePack && !Type.Closure().All(IsPlain))
        {
            return;
        }

        string message = Promises.Plain(error.Message);
        if (!suspects.Exists(name => message.Contains(Promises.Plain(name), StringComparison.Ordinal)))
        {
            throw new FaultException(
                suspects is [] ? "a promised write was refused" : "a refusal does not name the member",
                $"{call} with {trial.Values.Print(Type, value)}\n{error.GetType().Name}: {error.Message}\n"
                + $"It may name: {string.Join(", ", suspects.Distinct())}");
        }
    }
}
