using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using Microsoft.Extensions.Configuration;
using Replication.Grpc;
using Replication.Parsing;

namespace Replication.Configuration;

/// <summary>Reads options from configuration. An unknown key or invalid value is an error that names it.</summary>
internal static class ConfigurationReader
{
    public const string LinkedCluster = "LinkedCluster";

    /// <summary>What the binder uses of an options class or a collection.</summary>
    public const DynamicallyAccessedMemberTypes Bound = DynamicallyAccessedMemberTypes.PublicConstructors
        | DynamicallyAccessedMemberTypes.PublicProperties | DynamicallyAccessedMemberTypes.PublicMethods
        | DynamicallyAccessedMemberTypes.Interfaces;

    [DynamicDependency(Bound, typeof(ReplicationClientOptions))]
    [DynamicDependency(Bound, typeof(CertificateFiles))]
    public static void Read(IConfiguration configuration, ReplicationClientOptions options)
    {
        // The binder reads neither a comma-separated list nor an address without a scheme.
        SectionRewriter copy = new(configuration);
        IConfigurationSection endpoints = copy.Take(nameof(options.Endpoints));
        copy.Take(LinkedCluster);
        copy.Rewrite(SettingKey.Of(typeof(ReplicationClientOptions).GetProperties(), ""));
        copy.Rewrite(SettingKey.OfCertificates(""));
        Bind(WithValues(configuration, copy.Values), options);
        foreach (IConfigurationSection entry in Entries(endpoints))
        {
            foreach (string address in Items(entry))
            {
                options.Endpoints.Add(Address(entry, address, options.CertificateFiles is not null));
            }
        }
    }

    /// <summary>Reads where a second cluster is. It shares all other settings with the first.</summary>
    public static ReplicationClientOptions ReadLinked(IConfigurationSection section, ReplicationClientOptions first)
    {
        ReplicationClientOptions options = first.Copy();
        options.Endpoints.Clear();
        options.ClusterId = null;
        bool usesTls = first.Endpoints.Any(endpoint => endpoint.Scheme == Uri.UriSchemeHttps);
        ReadKeys(
            section,
            ("Endpoints", key => Entries(key).SelectMany(Items, (entry, text) => Address(entry, text, usesTls))
                .ToList().ForEach(options.Endpoints.Add)),
            ("ClusterId", key =>
                options.ClusterId = Guid.TryParse(Text(key), out Guid id) ? id : throw Invalid(key, "a UUID")));
        return options.Endpoints.Count > 0 ? options : throw Invalid(section, "Endpoints");
    }

    /// <summary>Creates a section at the same path as another, from values with full paths.</summary>
    public static IConfiguration WithValues(IConfiguration original, Dictionary<string, string?> values)
    {
        // A value of the section itself comes from an unrelated variable with its name, such as REPLICATION.
        string? path = (original as IConfigurationSection)?.Path;
        IConfiguration root = new ConfigurationBuilder()
            .AddInMemoryCollection(values.Where(pair => !pair.Key.Equals(path, StringComparison.OrdinalIgnoreCase)))
            .Build();
        return path is null ? root : root.GetSection(path);
    }

    public static void ReadKeys(IConfiguration parent, params (string Name, Action<IConfigurationSection> Read)[] keys)
    {
        RequireObject(parent);
        string[] names = [.. keys.Select(key => key.Name)];
        if (parent.GetChildren().ExceptBy(names, key => key.Key, StringComparer.OrdinalIgnoreCase)
            .FirstOrDefault() is { } unknown)
        {
            throw new InvalidOperationException(
                $"Configuration key '{unknown.Path}' is unknown{Spelling.Hint(unknown.Key, names)}. "
                + $"The keys here are {string.Join(", ", names)}.");
        }

        foreach ((string name, Action<IConfigurationSection> read) in keys)
        {
            if (parent.GetSection(name).Exists())
            {
                read(parent.GetSection(name));
            }
        }
    }

    /// <summary>Binds options. The caller keeps every class and collection in them from being trimmed, with a
    /// <see cref="DynamicDependencyAttribute"/> for <see cref="Bound"/>.</summary>
    /// <remarks>The binder's source generator would ignore type converters.</remarks>
    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "Callers keep the bound types.")]
    [UnconditionalSuppressMessage("AOT", "IL3050", Justification = "The options create their own collections.")]
    public static void Bind(IConfiguration section, object options)
    {
        RequireObject(section);
        try
        {
            section.Bind(options, binder => binder.ErrorOnUnknownConfiguration = true);
        }
        catch (Exception e) when (e is InvalidOperationException or System.Reflection.TargetInvocationException)
        {
            // For an entry of a dictionary, only an inner exception names the key.
            Exception cause = e;
            while (cause.InnerException is InvalidOperationException inner)
            {
                cause = inner;
            }

            string reason = (e as InvalidOperationException ?? e.InnerException ?? e).Message;
            reason += cause.Message == reason || cause == e ? "" : $" {cause.Message}";
            throw new InvalidOperationException(
                $"Configuration section '{(section as IConfigurationSection)?.Path}' is invalid. {reason}", e);
        }
    }

    public static Uri Address(IConfigurationSection key, string text, bool usesTls)
    {
        bool hasScheme = text.Contains("://", StringComparison.Ordinal);
        string full = hasScheme ? text : $"{(usesTls ? "https" : "http")}://{text}";
        return Uri.TryCreate(full, UriKind.Absolute, out Uri? address)
            && address is { Scheme: "http" or "https", PathAndQuery: "/", Port: > 0, UserInfo: "", Fragment: "" }
            && (hasScheme || text.EndsWith($":{address.Port}", StringComparison.Ordinal))
            ? address
            : throw Invalid(key, "HOST:PORT, http://HOST:PORT or https://HOST:PORT");
    }

    // Text, as from an environment variable, replaces the list in a file.
    public static IEnumerable<IConfigurationSection> Entries(IConfigurationSection list) =>
        string.IsNullOrEmpty(list.Value) ? list.GetChildren() : [list];

    public static string[] Items(IConfigurationSection key) =>
        Text(key).Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);

    public static int Number(IConfigurationSection key, string text, int min, string expected) =>
        int.TryParse(text, CultureInfo.InvariantCulture, out int number) && number >= min
            ? number
            : throw Invalid(key, expected);

    public static bool Flag(IConfigurationSection key) => Text(key).ToUpperInvariant() switch
    {
        "TRUE" or "YES" or "ON" or "1" => true,
        "FALSE" or "NO" or "OFF" or "0" => false,
        _ => throw Invalid(key, "true or false"),
    };

    public static string Text(IConfigurationSection key) =>
        key.Value?.Trim() is { Length: > 0 } text ? text : throw Invalid(key, "a single, non-empty value");

    private static void RequireObject(IConfiguration configuration)
    {
        if (configuration is IConfigurationSection { Value.Length: > 0 } section)
        {
            throw Invalid(section, "an object");
        }
    }

    public static InvalidOperationException Invalid(IConfigurationSection key, string expected) =>
        new($"Configuration value '{key.Value}' at '{key.Path}' is invalid. Expected {expected}.");
}
