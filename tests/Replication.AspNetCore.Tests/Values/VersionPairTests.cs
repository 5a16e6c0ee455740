using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Replication.Patterns.Collections;

namespace Replication.AspNetCore.Tests.Values;

/// <summary>Two versions of a random type take turns to edit an item. A model makes the same edits to the JSON.
/// </summary>
/// <remarks>A type nests up to three shapes. A version has its own casing, and lacks some of the members.</remarks>
public sealed class VersionPairTests
{
    private static readonly Type[] Shapes =
    [
        typeof(Positional<>), typeof(Encapsulated<>), typeof(Listed<>), typeof(Viewed<>), typeof(Keyed<>),
        typeof(Copied<>),
    ];

    private int _tags;

    private interface IShape
    {
        int Tag { get; }

        IEnumerable<IShape> Parts();

        IShape With(string member, string? value);

        IShape With(IEnumerable<IShape> parts);
    }

    private interface IVersion
    {
        HashSet<(Type, string)> Lacks { get; }

        byte[] Update(byte[] stored, Func<IShape, IShape> edit);
    }

    [Fact]
    public void Each_edit_changes_only_what_it_names_or_is_refused()
    {
        (int applied, int refused) = (0, 0);
        for (int seed = 0; seed < 40; seed++)
        {
            Random random = new(seed);
            Type type = random.GetItems(Shapes, random.Next(1, 4))
                .Aggregate(typeof(Leaf), (inner, outer) => outer.MakeGenericType(inner));
            IVersion[] versions = [VersionOf(type, random), VersionOf(type, random)];
            JsonObject expected = Generate(type, random);
            byte[] stored = Encoding.UTF8.GetBytes(expected.ToJsonString());
            for (int step = 0; step < 25; step++)
            {
                IVersion version = versions[random.Next(2)];
                Edit edit = new(random, version);
                JsonObject next = expected.DeepClone().AsObject();
                try
                {
                    stored = version.Update(stored, value => edit.Apply(value, next));
                    (expected, applied) = (next, applied + 1);
                }
                catch (InvalidOperationException) when (edit.CopiedAnElement)
                {
                    refused++;
                }

                Assert.True(
                    JsonNode.DeepEquals(Canonical(expected), Canonical(JsonNode.Parse(stored))),
                    $"Seed {seed}, step {step}: {Encoding.UTF8.GetString(stored)} is not {expected.ToJsonString()}");
            }
        }

        Assert.InRange(refused, 1, applied / 4);
    }

    private static IVersion VersionOf(Type type, Random random) =>
        (IVersion)Activator.CreateInstance(typeof(Version<>).MakeGenericType(type), random)!;

    // It throws for two spellings of a name.
    private static JsonNode? Canonical(JsonNode? json) => json switch
    {
        JsonObject members => new JsonObject(members
            .ToDictionary(each => each.Key.ToLowerInvariant(), each => Canonical(each.Value))
            .Where(each => each.Value is not null)),
        JsonArray items => new JsonArray([.. items.Select(Canonical)]),
        _ => json?.DeepClone(),
    };

    private JsonObject Generate(Type type, Random random)
    {
        JsonObject json = new() { ["tag"] = ++_tags, ["a"] = $"a{_tags}", ["b"] = $"b{_tags}" };
        if (random.Next(3) == 0)
        {
            json["future"] = new JsonArray(random.NextInt64(), new JsonObject { ["a"] = _tags });
        }

        if (type.GenericTypeArguments is [var inner])
        {
            Type member = type.GetProperty("Inner")!.PropertyType;
            JsonObject[] parts = [.. Enumerable.Range(0, random.Next(1, 4)).Select(_ => Generate(inner, random))];
            json["inner"] = member == inner ? parts[0]
                : member.GenericTypeArguments.Length == 2
                    ? new JsonObject(parts.Select(part => KeyValuePair.Create($"k{part["tag"]}", (JsonNode?)part)))
                    : new JsonArray(parts);
        }

        return json;
    }

    private sealed class Edit(Random random, IVersion version)
    {
        public bool CopiedAnElement { get; private set; }

        public IShape Apply(IShape value, JsonObject json)
        {
            List<IShape> parts = [.. value.Parts()];
            int at = random.Next(Math.Max(1, parts.Count));
            JsonNode? inner = json["inner"];
            switch (parts.Count == 0 ? 0 : random.Next(8))
            {
                case 0 or 1:
                    string member = random.GetString("AB", 1);
                    string? text = random.Next(3) == 0 ? null : $"{random.Next()}";
                    if (version.Lacks.Contains((value.GetType(), member)))
                    {
                        return value;
                    }

                    json[member.ToLowerInvariant()] = text;
                    return value.With(member, text);
                case 2 when inner is JsonArray items:
                    parts.RemoveAt(at);
                    items.RemoveAt(at);
                    break;
                case 2 when inner!["tag"] is null:
                    parts.RemoveAt(at);
                    inner.AsObject().RemoveAt(at);
                    break;
                case 3 when inner is JsonArray items:
                    parts.Reverse();
                    json["inner"] = new JsonArray([.. items.Reverse().Select(item => item!.DeepClone())]);
                    break;
                default:
                    IShape old = parts[at];
                    JsonNode part = inner is JsonArray || inner!["tag"] is null ? inner[at]! : inner;
                    parts[at] = Apply(old, part.AsObject());
                    CopiedAnElement |= inner is JsonArray && !ReferenceEquals(old, parts[at]);
                    break;
            }

            return value.With(parts);
        }
    }

    private sealed class Version<T> : IVersion
        where T : IShape
    {
        private readonly ItemCodec<T> _codec;

        public Version(Random random)
        {
            for (Type? type = typeof(T); type is not null; type = type.GenericTypeArguments.FirstOrDefault())
            {
                Lacks.Add((type, random.GetString("AB-", 1)));
            }

            _codec = ItemCodec<T>.Of(new()
            {
                SerializerOptions = new(random.Next(2) == 0 ? JsonSerializerDefaults.Web : default)
                {
                    DefaultIgnoreCondition = random.Next(2) == 0 ? JsonIgnoreCondition.WhenWritingNull : default,
                    WriteIndented = random.Next(4) == 0,
                    TypeInfoResolver = new DefaultJsonTypeInfoResolver { Modifiers = { RemoveMembers } },
                },
            });
        }

        public HashSet<(Type, string)> Lacks { get; } = [];

        public byte[] Update(byte[] stored, Func<IShape, IShape> edit) =>
            _codec.Update(new() { Value = stored }, value => (T)edit(value)).Json;

        private void RemoveMembers(JsonTypeInfo info)
        {
            foreach (JsonPropertyInfo property in info.Properties.ToArray())
            {
                if (Lacks.Contains((info.Type, property.Name.ToUpperInvariant())))
                {
                    info.Properties.Remove(property);
                }
            }
        }
    }

    private class Leaf : IShape
    {
        public int Tag { get; init; }

        public string? A { get; set; }

        public string? B { get; private set; }

        public virtual IEnumerable<IShape> Parts() => [];

        public IShape With(string member, string? value)
        {
            (A, B) = member == "A" ? (value, B) : (A, value);
            return this;
        }

        public IShape With(IEnumerable<IShape> parts)
        {
            Set(parts);
            return this;
        }

        protected virtual void Set(IEnumerable<IShape> parts)
        {
        }
    }

    private sealed class Encapsulated<T> : Leaf
        where T : IShape
    {
        public T Inner { get; private set; } = default!;

        public override IEnumerable<IShape> Parts() => [Inner];

        protected override void Set(IEnumerable<IShape> parts) => Inner = (T)parts.Single();
    }

    private sealed class Listed<T> : Leaf
    {
        public List<T?> Inner { get; } = [default];

        public override IEnumerable<IShape> Parts() => Inner.Cast<IShape>();

        protected override void Set(IEnumerable<IShape> parts)
        {
            Inner.Clear();
            Inner.AddRange(parts.Cast<T>());
        }
    }

    private sealed class Viewed<T> : Leaf
    {
        private List<T> _items = [];

        public IReadOnlyList<T> Inner => _items.AsReadOnly();

        public override IEnumerable<IShape> Parts() => Inner.Cast<IShape>();

        protected override void Set(IEnumerable<IShape> parts) => _items = [.. parts.Cast<T>()];
    }

    private sealed class Keyed<T> : Leaf
    {
        public Dictionary<string, T> Inner { get; set; } = [];

        public override IEnumerable<IShape> Parts() => Inner.Values.Cast<IShape>();

        protected override void Set(IEnumerable<IShape> parts) =>
            Inner = parts.ToDictionary(part => $"k{part.Tag}", part => (T)part);
    }

    private sealed record Positional<T>(int Tag, T Inner) : IShape
        where T : IShape
    {
        public string? A { get; init; }

        public string? B { get; private init; }

        public IEnumerable<IShape> Parts() => [Inner];

        public IShape With(string member, string? value) =>
            member == "A" ? this with { A = value } : this with { B = value };

        public IShape With(IEnumerable<IShape> parts) => this with { Inner = (T)parts.Single() };
    }

    private record struct Copied<T>(int Tag, T[] Inner) : IShape
    {
        public string? A { get; set; }

        public string? B { get; private set; }

        public readonly IEnumerable<IShape> Parts() => Inner.Cast<IShape>();

        public readonly IShape With(string member, string? value) =>
            member == "A" ? this with { A = value } : this with { B = value };

        public readonly IShape With(IEnumerable<IShape> parts) => this with { Inner = [.. parts.Cast<T>()] };
    }
}
