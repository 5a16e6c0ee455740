namespace Replication.Generated;

/// <summary>Draws a type and its options, changes both for two later releases, and plans an index.</summary>
public sealed class FamilyGenerator
{
    /// <summary>Every family whose seed is a multiple of this gets an index, if it has a scalar.</summary>
    public const int IndexInterval = 3;

    private readonly Random _random;
    private readonly TypeGenerator _types;
    private readonly List<Member> _changed = [];
    private int _era;

    private FamilyGenerator(int seed)
    {
        _random = Dice.For(seed, 0);
        _types = new(seed, _random);
    }

    public static Family Generate(int seed)
    {
        FamilyGenerator generator = new(seed);
        Release first = new(generator._types.Type(depth: 0), generator.DrawSettings(), 0);
        Release second = generator.Next(first);
        Release[] releases = [first, second, generator.Next(second)];
        return new(seed, releases, seed % IndexInterval == 0 ? generator.DrawIndex(releases) : null);
    }

    private static IEnumerable<Member[]> PathsIn(Composite type) =>
        type.Members.SelectMany(member => member.Shape switch
        {
            Leaf => [[member]],
            Composite nested => PathsIn(nested).Select(Member[] (path) => [member, .. path]),
            _ => [],
        });

    private Settings DrawSettings()
    {
        if (_random.OneIn(3))
        {
            return Settings.LibraryDefaults;
        }

        Settings settings = _random.Pick(Settings.Own, Settings.Own | Settings.Web);
        foreach (Settings setting in Enum.GetValues<Settings>().Where(setting => setting > Settings.Web))
        {
            settings |= _random.OneIn(setting < Settings.Populate ? 6 : 20) ? setting : 0;
        }

        return settings;
    }

    private Release Next(Release release)
    {
        Settings settings = release.Settings;
        if (settings.Has(Settings.Own) && _random.OneIn(6))
        {
            settings ^= _random.Pick(Settings.EnumNames, Settings.EnumNames, Settings.QuotedNumbers, Settings.Web);
            _era++;
        }

        Composite type = Change(release.Type, depth: 0);
        type = _random.OneIn(3) ? Change(type, depth: 0) : type;
        return new(type, settings, settings.Has(Settings.DisallowUnmapped) ? ++_era : _era);
    }

    private Composite Change(Composite type, int depth)
    {
        type = type with
        {
            Code = _types.TypeName(type.Tag != "" ? "Case" : depth == 0 ? "Item" : "Part"),
            Subtypes = [.. type.Subtypes.Select(subtype => subtype with { Code = _types.TypeName("Case") })],
        };
        if (type.Subtypes is [var first, .. var others] && _random.OneIn(2))
        {
            if (_random.OneIn(4))
            {
                _era++;
                return type with { Subtypes = [.. type.Subtypes, _types.Subtype(type.Kind, depth)] };
            }

            return type with { Subtypes = [Change(first, depth + 1), .. others] };
        }

        Member[] nested = [.. type.Members.Where(member => member.Shape.Closure().Any(shape => shape is Composite))];
        if (nested is not [] && !_random.OneIn(3))
        {
            Member holder = _random.Pick(nested);
            return Replace(type, holder, ChangeWithin(holder, depth + 1));
        }

        // The first member may be inherited or tell the cases of a union apart, and others may be computed from one.
        Member[] free =
            [.. type.Members.Skip(1).Where(member => type.Members.All(other => other.Source != member.Name))];
        if (free is [] || _random.OneIn(3))
        {
            Member added = _types.Member(type, depth, type.Parameters is not []);
            _era += added.IsRequired ? 1 : 0;
            _changed.Add(added);
            return type with { Members = [.. type.Members, added] };
        }

        Member target = _random.Pick(free);
        _era += target.IsRequired ? 1 : 0;
        return _random.Next(4) switch
        {
            0 => Replace(type, target, null),
            1 => Replace(type, target, target with { Name = _types.MemberName() }),
            _ => Replace(type, target, target.Formula is null ? Retype(target, type, depth) : null),
        };
    }

    private Composite Replace(Composite type, Member old, Member? next)
    {
        _changed.AddRange(next is null ? [] : [next]);
        return type with
        {
            Members = [.. type.Members.Select(member => member.Name == old.Name ? next : member).OfType<Member>()],
        };
    }

    private Member ChangeWithin(Member holder, int depth)
    {
        Shape shape = Within(holder.Shape);
        return holder with
        {
            Shape = shape,
            Initial = shape is Composite { HasDefaultConstructor: false } ? null : holder.Initial,
        };

        Shape Within(Shape outer) => outer switch
        {
            Composite type => Change(type, depth),
            Generic generic => new Generic(generic.Kind, [.. generic.Arguments.Select(Within)]),
            _ => outer,
        };
    }

    private Member Retype(Member member, Composite owner, int depth)
    {
        _era++;
        Shape shape = member.Shape is Leaf leaf && !_random.OneIn(5)
            ? _types.Leaf(_random.OneIn(5)
                ? Scalars.Text
                : _random.Pick(Array.FindAll(Scalars.All, scalar => scalar.Group == leaf.Scalar.Group)))
            : _types.Shape(depth);
        return _types.Decorate(new(member.Name, shape, member.Form), owner) with
        {
            JsonName = member.JsonName,
            Naming = member.Naming,
        };
    }

    private IndexPlan? DrawIndex(Release[] releases)
    {
        int release = _random.Next(releases.Length);
        Member[][] paths = [.. PathsIn(releases[release].Type)];
        if (paths is [])
        {
            return null;
        }

        // Members on which the releases disagree are the most likely to be wrong.
        Member[][] changed = [.. paths.Where(path => _changed.Exists(member => member.Name == path[^1].Name))];
        Member[] first = _random.Pick(changed is [] || _random.OneIn(4) ? paths : changed);
        Member[] second = _random.Pick(paths);
        Member[][] chosen = first != second && _random.OneIn(2) ? [first, second] : [first];
        return new(
            release, chosen, _random.OneIn(3), chosen.Any(path => path[^1].Shape.Code == "string") && _random.OneIn(2));
    }
}
