using System.Collections;
using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Replication.Generated;

// The fixed types from which generated ones are built.
public enum Color
{
    Red,
    DarkGreen,
    Blue = 7,
}

[Flags]
public enum Rights
{
    None = 0,
    Read = 1,
    Write = 2,
}

[JsonConverter(typeof(JsonStringEnumConverter<Stage>))]
public enum Stage : long
{
    Open,
    [JsonStringEnumMemberName("in-work")]
    InWork,
    Done = long.MaxValue,
}

public readonly record struct Money(decimal Amount, string Currency);

[JsonConverter(typeof(SkuConverter))]
public readonly record struct Sku(int Number);

[JsonPolymorphic(InferClosedTypePolymorphism = true)]
public closed record Figure;

public sealed record Circle(int Radius) : Figure;

public sealed record Square(int Side) : Figure;

public union Either<TFirst, TSecond>(TFirst, TSecond);

[JsonUnion(TypeClassifier = typeof(JsonUnionTypeStructuralClassifier))]
public union Classified<TFirst, TSecond>(TFirst, TSecond);

/// <summary>A collection with a property of its own.</summary>
public interface IOwned
{
    string? Owner { get; set; }
}

public sealed class PlainList<T> : List<T>;

public sealed class OwnedList<T> : List<T>, IOwned
{
    public string? Owner { get; set; }
}

public sealed class OwnedMap<TKey, TValue> : Dictionary<TKey, TValue>, IOwned
    where TKey : notnull
{
    public string? Owner { get; set; }
}

public sealed class OwnedSequence<T> : IEnumerable<T>, IOwned
{
    public string? Owner { get; set; }

    public List<T> Items { get; set; } = [];

    public IEnumerator<T> GetEnumerator() => Items.GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
}

public sealed class SkuConverter : JsonConverter<Sku>
{
    public override Sku Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        new(reader.GetInt32());

    public override void Write(Utf8JsonWriter writer, Sku value, JsonSerializerOptions options) =>
        writer.WriteNumberValue(value.Number);
}

public sealed class HexConverter : JsonConverter<long>
{
    public override long Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        long.TryParse(reader.GetString(), NumberStyles.HexNumber, null, out long value)
            ? value
            : throw new JsonException();

    public override void Write(Utf8JsonWriter writer, long value, JsonSerializerOptions options) =>
        writer.WriteStringValue(value.ToString("x", CultureInfo.InvariantCulture));
}

/// <summary>Loses data, if a text has capitals.</summary>
public sealed class LowerConverter : JsonConverter<string>
{
    public override string? Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        reader.GetString();

    public override void Write(Utf8JsonWriter writer, string value, JsonSerializerOptions options) =>
        writer.WriteStringValue(value.ToLowerInvariant());
}

/// <summary>Rounds. The manual leaves the precision of a fraction to the application's converter.</summary>
public sealed class CentsConverter : JsonConverter<decimal>
{
    public override decimal Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        reader.GetDecimal();

    public override void Write(Utf8JsonWriter writer, decimal value, JsonSerializerOptions options) =>
        writer.WriteNumberValue(decimal.Round(value, 2));
}

/// <summary>What the getters of generated types calculate.</summary>
public static class Formulas
{
    private static long _ticks;

    public static int Flip(int value) => ~value;

    public static string? Shout(string? value) => value is null ? null : value + "!";

    public static long Now() => Interlocked.Increment(ref _ticks);
}
