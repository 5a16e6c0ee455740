using StackExchange.Redis;

namespace Replication.Federation.Redis;

/// <summary>Runs a script on the server that was chosen for a read.</summary>
internal delegate Task<RedisResult> Evaluate(Script script, RedisKey[] keys, RedisValue[] arguments);

/// <summary>Finds a server that can serve a read, and translates the driver's errors. Thread-safe.</summary>
internal sealed class ScriptRunner(RedisConnection connection, CommandFlags routing) : IAsyncDisposable
{
    private volatile bool _declaresKeys = true;

    /// <summary>Reads from the server that the driver picks, and from the others if that one is unfit.</summary>
    /// <param name="read">Runs the scripts of one attempt.</param>
    /// <param name="isFit">Tells whether a result is good enough. If none is, the first is returned.</param>
    /// <param name="isPinned">Whether all scripts of an attempt must go to the same server.</param>
    public async Task<T> RunAsync<T>(Func<Evaluate, Task<T>> read, Func<T, bool> isFit, bool isPinned = false)
        where T : class
    {
        try
        {
            IConnectionMultiplexer redis = await connection.GetAsync().ConfigureAwait(false);
            IServer[] servers = redis.GetServers();
            bool hasFlags = servers.All(server => !server.IsConnected || server.Version.Major >= 7);
            IDatabase database = redis.GetDatabase();
            T? unfit = null;
            Exception? failure = null;

            // The driver learns of a promotion only after a minute, and keeps picking a replica that is loading.
            IServer?[] choices = servers.Length > 1 ? [null, .. servers.Where(server => server.IsConnected)] : [null];
            foreach (IServer? choice in choices)
            {
                try
                {
                    IServer? server = choice
                        ?? (isPinned && servers.Length > 1 ? await PickAsync(database).ConfigureAwait(false) : null);
                    T result = await read((script, keys, arguments) => EvaluateAsync(
                        database, server, hasFlags ? script.Flagged : script.Plain, keys, arguments))
                        .ConfigureAwait(false);
                    if (isFit(result))
                    {
                        return result;
                    }

                    unfit ??= result;
                }
                catch (RedisException e) when (CodeOf(e) is not (ReadScripts.Unsupported or ReadScripts.Hidden))
                {
                    failure ??= e;
                }
            }

            // The name may lead to another server by now, or an endpoint may be reachable again.
            if (unfit is not null || !servers.All(server => server.IsConnected))
            {
                connection.Doubt();
            }

            return unfit ?? throw Translate(failure!);
        }
        catch (Exception e) when (e is RedisException or RedisTimeoutException or RedisCommandException)
        {
            throw Translate(e);
        }
    }

    public ValueTask DisposeAsync() => connection.DisposeAsync();

    // The first word of an error reply is its code.
    private static string? CodeOf(Exception error) =>
        error is RedisServerException ? error.Message.Split(' ', 2)[0] : null;

    // A gateway sends the message to its callers, and the driver's can name hosts and users.
    private static Exception Translate(Exception error)
    {
        string? code = CodeOf(error) ?? (error as RedisConnectionException)?.FailureType switch
        {
            ConnectionFailureType.AuthenticationFailure => "WRONGPASS",
            ConnectionFailureType.Loading => "LOADING",
            _ => null,
        };
        return code switch
        {
            // Unlike failures, these two do not open the circuit for the reads that still work.
            ReadScripts.Unsupported => new NotSupportedException(error.Message.Split(' ', 2)[1], error),
            ReadScripts.Hidden => new AccessDeniedException("The ACL of the Redis user hides a key of this read. "
                + "Allow the Index and all keys with the KeyPrefix, or choose a narrower KeyPrefix."),
            _ => new ReplicationException(code switch
            {
                "WRONGPASS" or "NOAUTH" => "Redis refused the login. Check the user, password and certificates.",
                "NOPERM" => "The ACL of the Redis user denies a command. The reader's log has the details.",
                "LOADING" => "Redis is loading its data. Try again later.",
                "BUSY" => "Redis is busy with a script. Try again later.",
                "MASTERDOWN" or ReadScripts.Unsynchronized =>
                    "The Redis replica is not synchronized. Check its link to the primary.",
                null => "Redis is not connected or did not respond. The reader's log has the details.",
                _ => "Redis refused the read. The reader's log has the details.",
            }, error),
        };
    }

    private async Task<IServer?> PickAsync(IDatabase database) =>
        await connection.WatchAsync(database.IdentifyEndpointAsync(default, routing)).ConfigureAwait(false) is { } at
            ? database.Multiplexer.GetServer(at)
            : null;

    // Redis demands the right to write a declared key, even from a script that only reads. Undeclared, the same
    // script serves a user who may only read, and tells a hidden key from a denied command.
    private async Task<RedisResult> EvaluateAsync(
        IDatabase database, IServer? server, string script, RedisKey[] keys, RedisValue[] arguments)
    {
        if (keys.Length == 0 || !_declaresKeys)
        {
            return await SendAsync([]).ConfigureAwait(false);
        }

        try
        {
            return await SendAsync(keys).ConfigureAwait(false);
        }
        catch (RedisServerException e) when (CodeOf(e) == "NOPERM")
        {
            RedisResult reply = await SendAsync([]).ConfigureAwait(false);

            // Of several keys, the script may not have reached the one that was refused.
            _declaresKeys = keys.Length > 1;
            return reply;
        }

        Task<RedisResult> SendAsync(RedisKey[] declared) => connection.WatchAsync(server is null
            ? database.ScriptEvaluateAsync(script, declared, arguments, routing)
            : server.ExecuteAsync(database.Database, "EVAL", [script, declared.Length, .. declared, .. arguments]));
    }
}
