using Replication.Primitives;

namespace Replication.Grpc.Authentication;

/// <summary>Supplies the bearer token of a client. Thread-safe.</summary>
internal sealed class ClientTokens
{
    private const string Scheme = "Bearer ";
    private static readonly TimeSpan FileInterval = TimeSpan.FromSeconds(1);

    private readonly ReplicationClientOptions _options;
    private readonly LastEvent _read;
    private volatile string? _header;

    /// <exception cref="ArgumentException">The token or its file cannot be used.</exception>
    public ClientTokens(ReplicationClientOptions options, TimeProvider time)
    {
        (_options, _read) = (options, new(time));
        if (new object?[] { options.Token, options.TokenFile, options.TokenProvider }.Count(set => set is not null) > 1)
        {
            throw new ArgumentException("Set only one of Token, TokenFile and TokenProvider.");
        }

        try
        {
            string? token = options.TokenFile is { } path ? BoundedInput.ReadText(path) : options.Token;
            _header = token is null ? null : HeaderOf(token);
        }
        catch (Exception e) when (IsUnusable(e))
        {
            string source = options.TokenFile is null ? "Token" : $"TokenFile '{options.TokenFile}'";
            throw new ArgumentException($"{source} cannot be used: {e.Message}", e);
        }
    }

    /// <summary>Gets the value of the <c>authorization</c> header; null for none.</summary>
    /// <exception cref="IOException">The provider failed.</exception>
    public async ValueTask<string?> GetHeaderAsync(CancellationToken cancellationToken)
    {
        try
        {
            if (_options.TokenProvider is { } provider)
            {
                return HeaderOf(
                    await provider(cancellationToken).AsTask().WaitAsync(cancellationToken).ConfigureAwait(false));
            }

            // A pipe has no length, and can be read only once.
            if (_options.TokenFile is { } path && !_read.IsWithin(FileInterval) && new FileInfo(path).Length > 0)
            {
                _header = HeaderOf(BoundedInput.ReadText(path));
                _read.Record();
            }
        }
        catch (Exception e) when (_options.TokenProvider is not null && !cancellationToken.IsCancellationRequested)
        {
            throw new IOException($"TokenProvider failed with {e.GetType().Name}: {e.Message}");
        }
        catch (Exception e) when (IsUnusable(e))
        {
            // The file is being replaced. The previous token may still be valid.
        }

        return _header;
    }

    private static bool IsUnusable(Exception error) =>
        error is IOException or UnauthorizedAccessException or FormatException or ArgumentException;

    private static string HeaderOf(string text)
    {
        ReadOnlySpan<char> token = text.AsSpan().Trim();
        token = token.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase) ? token[Scheme.Length..].Trim() : token;
        return token.IsEmpty || token.ContainsAnyExceptInRange('!', '~')
            ? throw new FormatException("A token must be one line of ASCII text without spaces.")
            : string.Concat(Scheme, token);
    }
}
