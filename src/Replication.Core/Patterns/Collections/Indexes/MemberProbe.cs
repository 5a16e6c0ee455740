using System.Globalization;
using System.Reflection;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Replication.Indexing;

namespace Replication.Patterns.Collections;

/// <summary>Learns how the application reads an indexed member, by letting it read made-up items. So the rule covers
/// whatever initializers, constructors, setters, attributes and options do.</summary>
internal sealed class MemberProbe
{
    public const string InsteadOfComputed = "Index the members that the value comes from, with ignoreCase if that is "
        + "all it changes. Or store it in a plain property, and fill that with an upgrade.";

    private const string Problem = "";
    private const int MaxSamples = 6;

    // Enough to tell a random boolean from a constant.
    private const int ReadsOfDefault = 32;

    private readonly ItemReader _item;
    private readonly PathStep[] _path;
    private readonly IndexedValue _value;
    private readonly bool _ignoresCase;
    private readonly (Frame Frame, string[] Samples)[] _readable;

    private MemberProbe(ItemReader item, PathStep[] path, IndexedValue value, bool ignoresCase)
    {
        (_item, _path, _value, _ignoresCase) = (item, path, value, ignoresCase);
        string[] samples = [.. value.Samples.Take(MaxSamples)];
        _readable = [.. ReadableOf(Frames(first: 0))];
        _readable = HasVariety ? _readable : [.. _readable, .. ReadableOf(Frames(first: 2))];

        IEnumerable<(Frame, string[])> ReadableOf(IEnumerable<Frame> frames) =>
            from frame in frames
            let read = Array.FindAll(samples, sample => Read(Item(frame, Last, NameAt(Last), sample)) is not null)
            where read.Length > 0
            select (frame, read);
    }

    private int Last => _path.Length - 1;

    // Without different values in the other members, a default that comes from one of them would look constant.
    private bool HasVariety => _readable.DistinctBy(each => each.Frame.Sample % 2).Count() == 2;

    /// <exception cref="NotSupportedException">The application does not read the value that is stored.</exception>
    public static MemberRule RuleOf(ItemReader item, PathStep[] path, IndexedValue value, bool ignoresCase)
    {
        MemberProbe probe = new(item, path, value, ignoresCase);
        if (value.NormalizesText(ignoresCase) || probe.IsComputed())
        {
            throw new NotSupportedException(
                $"{path[^1]} is computed, or changed when it is read. A writer without that code would store another "
                + $"value than this one reads, and lookups would be wrong. {InsteadOfComputed}");
        }

        return new(
            [.. path.Select((step, depth) => probe._readable is [] ? Assume(step) : probe.Observe(depth))],
            value.Form, value.Type == Replication.IndexMemberType.Number && probe.ReadsQuoted(), value.Names);
    }

    // The type's validation has refused every made-up item, so only the contract tells something.
    private static NameRule Assume(PathStep step)
    {
        JsonPropertyInfo property = step.Property;
        bool takesNull =
            !property.PropertyType.IsValueType || Nullable.GetUnderlyingType(property.PropertyType) is not null;
        bool omitsNull = takesNull && property.AssociatedParameter?.DefaultValue is null
            && property is not { ShouldSerialize: null, Options.DefaultIgnoreCondition: JsonIgnoreCondition.Never };
        bool isRenamed = property.Options.PropertyNamingPolicy?.ConvertName(step.Code.Name) == property.Name;
        return new(
            IgnoresCase: true, isRenamed ? AliasOf(step) : "", omitsNull ? "null" : Problem,
            takesNull ? "null" : Problem);
    }

    private static string AliasOf(PathStep step) =>
        step.Owner.Properties.Any(each => each.Name.Equals(step.Code.Name, StringComparison.OrdinalIgnoreCase))
            ? ""
            : step.Code.Name;

    // A clock that is read to the day or the second looks constant, so any value near the present counts as one.
    private static bool MayBeFromClock(object? value)
    {
        DateTimeOffset now = DateTimeOffset.UtcNow;
        return value switch
        {
            DateTime time => Math.Abs(time.Year - now.Year) <= 1,
            DateTimeOffset time => Math.Abs(time.Year - now.Year) <= 1,
            DateOnly date => Math.Abs(date.Year - now.Year) <= 1,
            string text => text.Contains($"{now.Year}", StringComparison.Ordinal),
            int or uint or long or ulong or double => IsTime(Convert.ToDouble(value, CultureInfo.InvariantCulture)),
            _ => false,
        };

        bool IsTime(double number) => number == now.Year || Math.Abs((number / now.ToUnixTimeSeconds()) - 1) < 0.02
            || Math.Abs((number / now.ToUnixTimeMilliseconds()) - 1) < 0.02;
    }

    private bool IsComputed() => _readable is []
        ? Array.Exists(_path, step => step is
        { Property: { Set: null, AssociatedParameter: null }, Code: PropertyInfo { CanWrite: false } })
        : !_readable.All(each => each.Samples.All(
            sample => ComesBack(sample, Item(each.Frame, Last, NameAt(Last), sample))));

    private NameRule Observe(int depth)
    {
        string name = NameAt(depth);
        string otherCase = string.Concat(
            name.Select(each => char.IsUpper(each) ? char.ToLowerInvariant(each) : char.ToUpperInvariant(each)));
        string alias = AliasOf(_path[depth]);
        return new(
            IsReadAs(depth, otherCase), alias != "" && IsReadAs(depth, alias) ? alias : "",
            HasVariety ? ConstantOf(frame => Item(frame, depth, name: null, "")) : Problem,
            ConstantOf(frame => Item(frame, depth, name, "null")));
    }

    private bool IsReadAs(int depth, string name) => _readable[0] is var (frame, samples) && samples.All(sample =>
        ComesBack(sample, Item(frame, depth, name, Item(frame, Last, NameAt(Last), sample, from: depth + 1))));

    private bool ReadsQuoted() => _readable is not [var (frame, samples), ..] || samples.All(sample =>
        sample.StartsWith('"') || ComesBack(sample, Item(frame, Last, NameAt(Last), $"\"{sample}\"")));

    // The value must not depend on the other members, the derived type or the moment.
    private string ConstantOf(Func<Frame, string> itemOf)
    {
        string? constant = null;
        for (int i = 0; i < Math.Max(ReadsOfDefault, _readable.Length); i++)
        {
            if (Read(itemOf(_readable[i % _readable.Length].Frame)) is not { } read || MayBeFromClock(read.Value)
                || read.Json != (constant ??= read.Json))
            {
                return Problem;
            }
        }

        return constant!.Length <= IndexEncoding.MaxBytes ? constant : Problem;
    }

    private bool ComesBack(string sample, string item) =>
        Read(item) is { } read && SampleJson.Try(() => ResultOf(_value.FromJson(sample))) is { } expected
        && (read.Json == expected.Json || Equals(read.Value, expected.Value) || (_ignoresCase && string.Equals(
            JsonElement.Parse(read.Json).ToString(), JsonElement.Parse(expected.Json).ToString(),
            StringComparison.OrdinalIgnoreCase)));

    // A member of a parent that is null counts as null.
    private Result? Read(string item) => SampleJson.Try(() =>
    {
        object? value = _item.Read(Encoding.UTF8.GetBytes(item));
        foreach (PathStep step in _path)
        {
            value = value is null ? null : step.Property.Get!(value);
        }

        return ResultOf(value);
    });

    private Result ResultOf(object? value) => new(value, _value.ToJson(value)!);

    private string NameAt(int depth) => _path[depth].Property.Name;

    // Builds the objects from one depth down to another, where the member has the name and the value, or is missing.
    private string Item(Frame frame, int depth, string? name, string json, int from = 0)
    {
        for (int at = depth; at >= from; at--)
        {
            string member = (at == depth ? name : NameAt(at)) is { } own ? SampleJson.Member(own, json) : "";
            json = SampleJson.Object([.. frame.Objects[at].Before, member, .. frame.Objects[at].After]);
        }

        return json;
    }

    // Each derived type on the path appears with few and with all of its members, and with different values.
    private IEnumerable<Frame> Frames(int first)
    {
        (JsonTypeInfo Info, string Discriminator)[][] kinds = [.. _path.Select(step => SampleJson.KindsOf(step.Owner))];
        (Func<JsonPropertyInfo, bool> Includes, int Sample)[] fillings =
        [
            (each => each.IsRequired, first), (each => each.IsRequired, first + 1), (SampleJson.IsNeeded, first),
            (SampleJson.IsNeeded, first + 1), (_ => true, first), (_ => true, first + 1),
        ];
        return from varied in Enumerable.Range(0, _path.Length)
               from kind in Enumerable.Range(0, kinds[varied].Length).Skip(varied == 0 ? 0 : 1)
               from filling in fillings
               select new Frame(
                   filling.Sample, [.. kinds.Select((all, at) => Around(at, all[at == varied ? kind : 0], filling))]);

        (string[], string[]) Around(
            int depth, (JsonTypeInfo Info, string Discriminator) kind,
            (Func<JsonPropertyInfo, bool> Includes, int Sample) filling)
        {
            JsonPropertyInfo[] all = [.. kind.Info.Properties];
            int own = Array.FindIndex(all, each => each.Name == NameAt(depth));
            return ([kind.Discriminator, .. Fill(all[..own])], [.. Fill(all[(own + 1)..])]);

            IEnumerable<string> Fill(JsonPropertyInfo[] properties) =>
                properties.Where(filling.Includes).Select(each => SampleJson.MemberOf(each, filling.Sample));
        }
    }

    /// <summary>The other members of each object on the path.</summary>
    private sealed record Frame(int Sample, (string[] Before, string[] After)[] Objects);

    private sealed record Result(object? Value, string Json);
}
