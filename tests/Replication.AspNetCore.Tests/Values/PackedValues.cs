using System.Collections.Immutable;
using System.Dynamic;
using System.Numerics;
using System.Runtime.Serialization;
using MessagePack;

#if !RELEASED
[assembly: MessagePackKnownType(typeof(Replication.AspNetCore.Tests.Values.PackedValues.Order))]
#endif

namespace Replication.AspNetCore.Tests.Values;

/// <summary>The values of messagepack-0.5.txt. write-messagepack-fixture compiles this file against that release, with
/// RELEASED defined. So the conditional code shows what users change when they upgrade.</summary>
public static class PackedValues
{
    private static readonly DateTime Noon = new(2026, 3, 4, 12, 0, 0, DateTimeKind.Utc);
    private static readonly Order Tea = new("tea", 2);

    public static IReadOnlyList<Sample> All { get; } =
    [
        Of("record", Tea),
        Of("null", (Order?)null),
        Of("null-in-non-nullable", new Order(null!, 1)),
        Of("class", new Profile { Name = "Åsa", Tags = ["a", "b"], Home = new() { City = "Oslo" }, Age = 41 }),
        Of("struct", new Point(1, -2)),
        Of("private-setters", new Account("ada", 12.50m)),
        Of("indexed-keys", new Indexed { Id = 300, Note = "n" }),
        Of("null-in-indexed-keys", new Indexed { Note = null! }),
        Of("named-keys", new Named("x", 1.5)),
        Of("plain-member-of-attributed", new Envelope { Order = Tea }),
        Of("data-contract", new Contract { Id = 7, Name = "c" }),
        Of<IShape[]>("interface-union", [new Circle(2), new Square(3), null!]),
        Of<Animal>("abstract-union", new Dog { Name = "Rex", Tricks = 3 }),
        Of("union-in-plain", new Drawing(new Square(1), new Dog { Name = "Bo" })),
        Of("dates", new Dates(
            Noon.AddTicks(1), DateTime.UnixEpoch.AddYears(-5), new(2026, 3, 4, 12, 0, 0, TimeSpan.FromHours(-3.5)),
            new(2026, 3, 4), new(23, 59, 1, 2), TimeSpan.FromMilliseconds(-1500))),
        Of("enums", (DayOfWeek.Friday, FileAccess.ReadWrite, (DayOfWeek?)null, (Wide)(-(1L << 40)))),
        Of("numbers", (long.MinValue, ulong.MaxValue, 0.1f, double.MaxValue, 'é', (Half)1.5, BigInteger.Pow(7, 40))),
        Of("identifiers", (new Guid("6f1b9f0e-8f0b-4a53-a3a5-0d6d6f3d9c11"), new Uri("a/b", UriKind.Relative))),
        Of("vectors", (new Vector2(1, 2), new Vector3(1, 2, 3), new Vector4(1, 2, 3, 4), new Complex(1, 2))),
        Of("transforms", (
            new Quaternion(1, 2, 3, 4), new Plane(1, 2, 3, 4), Matrix3x2.CreateTranslation(1, 2),
            Matrix4x4.CreateTranslation(1, 2, 3))),
        Of("bytes", (new byte[] { 1, 200 }, new List<byte> { 1, 200 })),
        Of("dictionary", new Dictionary<int, List<Order>> { [1] = [Tea], [2] = [] }),
        Of("set", new SortedSet<string>(["b", "a"])),
        Of("immutable", ImmutableArray.Create(Tea)),
        Of("derived-list", new Names { "a", "b" }),
        Of("untyped", new Dictionary<string, object?> { ["n"] = 1, ["l"] = 2L, ["s"] = "x", ["t"] = Noon }),
        Of("expando", Expando()),
        Of("type", new Handler(typeof(int))),
        Changed("added-members", Tea, new LaterOrder("tea", 2, null!) { Currency = null! }),
        Changed("added-index", new Indexed { Id = 1 }, new LaterIndexed { Id = 1 }),
    ];

    private static Sample Of<T>(string name, T value) => Changed(name, value, value) with { IsRewritten = true };

    private static Sample Changed<TOld, TNew>(string name, TOld old, TNew expected) => new(
        name, expected,
        store => store.PutMessagePackAsync(name, old),
        async store => await store.GetMessagePackAsync<TNew>(name));

    private static ExpandoObject Expando()
    {
        ExpandoObject value = new();
        value.TryAdd("name", "ada");
        return value;
    }

    public sealed record Sample(
        string Name, object? Expected, Func<IKeyValueStore, Task> WriteAsync,
        Func<IKeyValueStore, Task<object?>> ReadAsync, bool IsRewritten = false);

    public enum Wide : long
    {
        None,
    }

    public sealed record Order(string Item, int Quantity);

    public sealed record LaterOrder(string Item, int Quantity, string Customer)
    {
        public required string Currency { get; init; }
    }

    public readonly record struct Point(int X, int Y);

    public sealed record Handler(Type Type);

    public sealed record Drawing(IShape Shape, Animal Animal);

    public sealed record Dates(
        DateTime Precise, DateTime Early, DateTimeOffset Zoned, DateOnly Day, TimeOnly Time, TimeSpan Span);

    public sealed class Names : List<string>;

    public sealed class Address
    {
        public static Address Unknown { get; } = new();

        public string? City { get; set; }
    }

    public sealed class Profile
    {
        public string? Name { get; set; }

        public List<string> Tags { get; set; } = ["new"];

        public Address Home { get; set; } = Address.Unknown;

        public int? Age { get; set; }
    }

    public sealed class Account(string owner, decimal balance)
    {
        public string Owner { get; private set; } = owner;

        public decimal Balance { get; private set; } = balance;
    }

    [MessagePackObject]
    public sealed class Indexed
    {
        [Key(0)]
        public int Id { get; set; }

        [Key(2)]
        public string Note { get; set; } = "";
    }

    [MessagePackObject]
    public sealed class LaterIndexed
    {
        [Key(0)]
        public int Id { get; set; }

        [Key(3)]
        public int Limit { get; set; } = 10;

        [Key(4)]
        public int Retries { get; init; } = 3;
    }

    [MessagePackObject]
    public sealed record Named([property: Key("k")] string Key, [property: Key("w")] double Weight);

    [MessagePackObject]
    public sealed class Envelope
    {
        [Key(0)]
        public Order? Order { get; set; }
    }

    [DataContract]
    public sealed class Contract
    {
        [DataMember(Order = 0)]
        public int Id { get; set; }

        [DataMember(Order = 1)]
        public string? Name { get; set; }
    }

#if RELEASED
    [Union(0, typeof(Circle)), Union(5, typeof(Square))]
#else
    [MessagePackObject, UnionTag<Circle>(0), UnionTag<Square>(5)]
#endif
    public interface IShape;

    [MessagePackObject]
    public sealed record Circle([property: Key(0)] int Radius) : IShape;

    [MessagePackObject]
    public sealed record Square([property: Key(0)] int Side) : IShape;

#if RELEASED
    [MessagePackObject, Union(1, typeof(Dog))]
#else
    [MessagePackObject, UnionTag<Dog>(1)]
#endif
    public abstract class Animal
    {
        [Key(0)]
        public string? Name { get; set; }
    }

    [MessagePackObject]
    public sealed class Dog : Animal
    {
        [Key(1)]
        public int Tricks { get; set; }
    }
}
