using System.Collections.Concurrent;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Replication.Values;

/// <summary>A property or field of a value. An ignored one has no getter.</summary>
internal class ValueMember(Type owner, string codeName)
{
    public string CodeName => codeName;

    public Func<object, object?>? Get { get; init; }

    public bool IsField { get; init; }

    /// <summary>Gets whether the member has storage of its own, rather than a formula.</summary>
    public bool IsAssigned { get; init; }

    /// <summary>Gets whether a copy of the owner may have another value, because the member is ignored or computed from
    /// something that is not stored.</summary>
    public Predicate<object>? MayDiffer { get; init; }

    public bool HasData(object instance) => Attempt.OrDefault(() => PrivateState.HasData(Get!(instance)));

    public override string ToString() => $"{owner.Name}.{codeName}";
}

/// <summary>Lists the public members that hold a type's state, where no serializer's metadata does.</summary>
internal sealed class PublicMembers(Predicate<MemberInfo> isIgnored)
{
    private static readonly string[] OfCollections =
        ["Count", "Length", "Capacity", "Keys", "Values", "Comparer", "IsReadOnly", "IsFixedSize", "SyncRoot"];

    private readonly ConcurrentDictionary<Type, ValueMember[]> _members = new();

    public static PublicMembers Json { get; } = new(PrivateState.IsIgnored);

    public ValueMember[] Of(Type type) => _members.GetOrAdd(type, static (type, self) => self.Describe(type), this);

    /// <summary>Finds a member with data beyond the named ones.</summary>
    public ValueMember? FindData(object value, IEnumerable<string> known) =>
        Array.Find(Of(value.GetType()), member => !known.Contains(member.CodeName) && member.HasData(value));

    private ValueMember[] Describe(Type type)
    {
        // Only its declaring type shows a property's private setter. An iterator has public fields.
        MemberInfo[] all =
        [
            .. PrivateState.MembersOf(type).Where(member => !type.IsArray && !member.Name.StartsWith('<'))
                .Select(member => PrivateState.MembersOf(member.DeclaringType!).First(own => own.Name == member.Name)),
        ];
        ILookup<bool, MemberInfo> readOnly = all.ToLookup(member => member is PropertyInfo { SetMethod: null });
        PrivateState state = new(type, readOnly[false], readOnly[true], null, RuntimeFeature.IsDynamicCodeSupported);
        return
        [
            .. from member in all
               where !isIgnored(member) && (member is FieldInfo || !PrivateState.IsFramework(member.DeclaringType!))
                   && !(Sequences.IsSequence(type) && OfCollections.Contains(member.Name))
               let back = state.Of(member)
               where member is FieldInfo || back.Assign is not null || back.Doubt != Doubt.None
               select new ValueMember(type, member.Name)
               {
                   Get = member is PropertyInfo property ? property.GetValue : ((FieldInfo)member).GetValue,
                   IsField = member is FieldInfo,
                   IsAssigned = member is FieldInfo || back.Assign is not null || PrivateState.IsAutomatic(member),
               },
        ];
    }
}
