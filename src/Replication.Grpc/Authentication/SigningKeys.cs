using Microsoft.Extensions.Logging;
using Microsoft.IdentityModel.Protocols;
using Microsoft.IdentityModel.Protocols.OpenIdConnect;
using Microsoft.IdentityModel.Tokens;

namespace Replication.Grpc.Authentication;

/// <summary>Holds the last usable token keys of a file or an OpenID Connect provider. Thread-safe.</summary>
internal sealed class SigningKeys : IAsyncDisposable
{
    private const string DiscoveryPath = "/.well-known/openid-configuration";
    private static readonly TimeSpan MinInterval = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan ProviderInterval = TimeSpan.FromMinutes(5);

    private readonly Lock _lock = new();
    private readonly CancellationTokenSource _stopping = new();
    private readonly BlockingWork _disk = new();
    private readonly string? _file;
    private readonly Uri? _provider;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private volatile SecurityKey[] _keys;
    private ITimer? _timer;
    private Task? _loading;
    private long _startedAt;
    private string? _error;

    /// <exception cref="ArgumentException">The file cannot be used.</exception>
    public SigningKeys(AccessOptions options, TimeProvider time, ILogger logger)
    {
        (_file, _provider, Issuer) = (options.TokenKeysFile, options.TokenAuthority, options.TokenIssuer);
        (_time, _logger) = (time, logger);
        _keys = _file is null ? [] : KeyFile.Read(_file);
    }

    /// <summary>Gets the keys; none until a provider has responded. A key stays one object across reloads.</summary>
    public SecurityKey[] Current => _keys;

    public string? Issuer { get; private set; }

    /// <summary>Gets why the file was last rejected. A provider that is down does not stop a start.</summary>
    public string? FileProblem => _file is null ? null : _error;

    public void Start() => _timer = _time.CreateTimer(
        _ => LoadAsync(_file is null && _error is null ? ProviderInterval : TimeSpan.Zero),
        null, TimeSpan.Zero, MinInterval);

    /// <summary>Looks for a new key. The rate is limited, because any caller can cause this.</summary>
    public Task RefreshAsync() => LoadAsync(MinInterval);

    /// <summary>Loads the keys as they are now. A failure is logged, and the previous keys stay.</summary>
    public async Task<bool> ReloadAsync()
    {
        await LoadAsync(TimeSpan.MaxValue).ConfigureAwait(false);
        await LoadAsync(TimeSpan.Zero).ConfigureAwait(false);
        return _error is null;
    }

    public async ValueTask DisposeAsync()
    {
        _timer?.Dispose();
        await _stopping.CancelAsync().ConfigureAwait(false);
        await (_loading ?? Task.CompletedTask).ConfigureAwait(false);
    }

    private static bool AreEqual(SecurityKey one, SecurityKey other) =>
        one.KeyId == other.KeyId && one.CanComputeJwkThumbprint() && other.CanComputeJwkThumbprint()
        && one.ComputeJwkThumbprint().AsSpan().SequenceEqual(other.ComputeJwkThumbprint());

    private Task LoadAsync(TimeSpan maxAge)
    {
        lock (_lock)
        {
            if (_loading is null || (_loading.IsCompleted && _time.GetElapsedTime(_startedAt) >= maxAge))
            {
                (_startedAt, _loading) = (_time.GetTimestamp(), Task.Run(() => RunAsync(_stopping.Token)));
            }

            return _loading;
        }
    }

    private async Task RunAsync(CancellationToken stopping)
    {
        try
        {
            Task<SecurityKey[]> read =
                _file is null ? FetchAsync(_provider!, stopping) : _disk.RunAsync(() => KeyFile.Read(_file), stopping);
            SecurityKey[] loaded = await read.WaitAsync(stopping).ConfigureAwait(false);
            _keys = Array.ConvertAll(loaded, key => Array.Find(_keys, known => AreEqual(known, key)) ?? key);
            _error = null;
        }
        catch (Exception e)
        {
            string error = _file is null ? $"{_provider}: {e.GetBaseException().Message}" : e.Message;
            if (error != _error && !stopping.IsCancellationRequested)
            {
                _logger.TokenKeysNotLoaded(error);
            }

            _error = error;
        }
    }

    private async Task<SecurityKey[]> FetchAsync(Uri provider, CancellationToken stopping)
    {
        using HttpClient http = new(new SocketsHttpHandler { UseProxy = !provider.IsLoopback })
        {
            Timeout = MinInterval,
            MaxResponseContentBufferSize = 1 << 20,
        };
        string address = provider.AbsolutePath.EndsWith(DiscoveryPath, StringComparison.Ordinal)
            ? provider.AbsoluteUri
            : provider.AbsoluteUri.TrimEnd('/') + DiscoveryPath;
        HttpDocumentRetriever documents = new(http) { RequireHttps = provider.Scheme == Uri.UriSchemeHttps };
        OpenIdConnectConfiguration published =
            await OpenIdConnectConfigurationRetriever.GetAsync(address, documents, stopping).ConfigureAwait(false);
        Issuer ??= published.Issuer;
        return published.SigningKeys.Count > 0 && Issuer is not null
            ? [.. published.SigningKeys]
            : throw new FormatException("The provider publishes no issuer or no signing key.");
    }
}
