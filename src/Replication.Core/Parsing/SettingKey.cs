using System.Globalization;
using System.Reflection;

namespace Replication.Parsing;

/// <summary>The two names of a single-valued setting in the <c>Replication</c> section.</summary>
/// <param name="Flat">The name that matches the tool's flag, such as <c>WriteTimeout</c>.</param>
/// <param name="Nested">The path that matches the options classes, such as <c>Host:WriteTimeout</c>.</param>
/// <param name="Type">The type of the option.</param>
internal sealed record SettingKey(string Flat, string Nested, Type Type)
{
    /// <summary>Gets whether data is unprotected without the setting, so that an empty value is an error instead of
    /// being ignored.</summary>
    public bool Protects { get; init; }

    /// <summary>Gets whether a duration may be <c>none</c>, for no limit.</summary>
    public bool AllowsNone { get; init; }

    /// <summary>Lists the numbers, durations, flags and texts of an options class.</summary>
    public static IEnumerable<SettingKey> Of(PropertyInfo[] options, string prefix) =>
        from property in options
        let type = property.PropertyType
        where property.CanWrite
            && (type.IsPrimitive || type.IsEnum || type == typeof(TimeSpan) || type == typeof(string))
        select new SettingKey(property.Name, prefix + property.Name, type);

    public static SettingKey Text(string flat, string nested) => new(flat, nested, typeof(string));

    public static SettingKey[] OfCertificates(string prefix) =>
    [
        Text("Certificate", $"{prefix}CertificateFiles:CertificatePath"),
        Text("CertificateKey", $"{prefix}CertificateFiles:KeyPath"),
        Text("CertificatePassword", $"{prefix}CertificateFiles:Password"),
        Text("CertificatePasswordFile", $"{prefix}CertificateFiles:PasswordPath"),
        Text("Authority", $"{prefix}CertificateFiles:AuthorityPath"),
    ];

    /// <summary>Rewrites a value in a form that the configuration binder and the tool read alike.</summary>
    /// <param name="text">The value.</param>
    /// <param name="isNested">Whether it stands under the nested name, where the binder's numbers come first.</param>
    /// <exception cref="FormatException">The value is invalid.</exception>
    public string Normalize(string text, bool isNested) => Convert.ToString(
        (isNested ? ReadAsBinder(text.Trim()) : null) ?? Read(text), CultureInfo.InvariantCulture)!;

    private object? ReadAsBinder(string text)
    {
        CultureInfo culture = CultureInfo.InvariantCulture;
        if (Type != typeof(int) && Type != typeof(long) && Type != typeof(ulong))
        {
            return null;
        }

        int hexPrefix = text is ['#', ..] ? 1 : text is ['0', 'x' or 'X', ..] or ['&', 'h' or 'H', ..] ? 2 : 0;
        return hexPrefix > 0 && ulong.TryParse(text.AsSpan(hexPrefix), NumberStyles.HexNumber, culture, out ulong hex)
            ? hex
            : Int128.TryParse(text, NumberStyles.Integer, culture, out _) ? text : null;
    }

    private object Read(string text) => Type.GetTypeCode(Type) switch
    {
        _ when Type == typeof(TimeSpan) => AllowsNone ? Quantities.DurationOrNone(text) : Quantities.Duration(text),
        _ when Type.IsEnum => text.Replace("dry-run", "DryRun", StringComparison.OrdinalIgnoreCase),
        TypeCode.Boolean => SettingText.Flag(text),
        TypeCode.Double => Quantities.Ratio(text),
        TypeCode.Int32 or TypeCode.Int64 or TypeCode.UInt64 =>
            Flat.Contains("Bytes", StringComparison.Ordinal) ? Quantities.Size(text) : Quantities.LongCount(text),
        _ => text,
    };
}
