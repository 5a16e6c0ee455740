using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.Serialization;
using MessagePack;

namespace Replication.Values;

/// <summary>Refuses types that would silently lose members of the values that version 2 of the package stored.
/// </summary>
[RequiresUnreferencedCode("Uses reflection.")]
internal static class MessagePackKeys
{
    /// <exception cref="NotSupportedException">A stored member would be read as its default.</exception>
    public static void Check(Type type)
    {
        MessagePackObjectAttribute? annotation = type.GetCustomAttribute<MessagePackObjectAttribute>();
        if (type.IsAbstract || type.IsDefined(typeof(MessagePackFormatterAttribute), inherit: false)
            || (annotation is null && !type.IsDefined(typeof(DataContractAttribute))))
        {
            return;
        }

        MemberInfo[] members = type.GetMembers(BindingFlags.Public | BindingFlags.Instance);
        if (annotation is { KeyAsPropertyName: true })
        {
            CheckNames(type, members);
        }
        else
        {
            CheckConstructors(type, members);
        }
    }

    // Version 2 ignored the keys of such a type, and stored the members under their own names.
    private static void CheckNames(Type type, MemberInfo[] members)
    {
        foreach (MemberInfo member in members)
        {
            if (member.GetCustomAttribute<KeyAttribute>()?.StringKey is { } key && key != member.Name)
            {
                throw new NotSupportedException(
                    $"{type} has [MessagePackObject(true)], so stored values name its member '{member.Name}', but "
                    + $"[Key(\"{key}\")] would look for another name. Remove that [Key] attribute.");
            }
        }
    }

    // Version 2 passed members to a constructor by their integer keys. Now their names must match.
    private static void CheckConstructors(Type type, MemberInfo[] members)
    {
        ILookup<int?, MemberInfo> byKey = members.ToLookup(member =>
            member.GetCustomAttribute<KeyAttribute>()?.IntKey
                ?? member.GetCustomAttribute<DataMemberAttribute>()?.Order);
        foreach (ParameterInfo[] parameters in type.GetConstructors()
            .Select(constructor => constructor.GetParameters()).OrderByDescending(all => all.Length))
        {
            MemberInfo?[] passed = [.. parameters.Select(parameter => byKey[parameter.Position].FirstOrDefault())];
            if (!parameters.All(parameter => TypeOf(passed[parameter.Position]) == parameter.ParameterType))
            {
                continue;
            }

            ParameterInfo? misnamed = parameters.FirstOrDefault(parameter =>
                !passed.Any(member => member!.Name.Equals(parameter.Name, StringComparison.OrdinalIgnoreCase)));
            if (misnamed is not null && !passed.All(IsWritable))
            {
                throw new NotSupportedException(
                    $"{type} cannot be read, because its constructor's parameter '{misnamed.Name}' matches no member. "
                    + $"Name it like the member with key {misnamed.Position}, '{passed[misnamed.Position]!.Name}'.");
            }

            return;
        }
    }

    private static Type? TypeOf(MemberInfo? member) =>
        (member as PropertyInfo)?.PropertyType ?? (member as FieldInfo)?.FieldType;

    private static bool IsWritable(MemberInfo? member) =>
        member is PropertyInfo { SetMethod.IsPublic: true } or FieldInfo { IsInitOnly: false };
}
