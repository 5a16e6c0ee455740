using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;

namespace Replication.Values;

/// <summary>Finds the fields that a getter of an application's type reads. Nothing else tells
/// <c>Balance => _balance</c>, which is state, from <c>IsOverdue => Due &lt; Now</c>, which is computed.</summary>
[UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "The code that runs is the code to inspect.")]
internal static class GetterCode
{
    private const byte Call = 0x28, CallVirtual = 0x6F, LoadField = 0x7B, LoadFieldAddress = 0x7C, LoadFunction = 0x06;
    private const byte StoreField = 0x7D;
    private const byte FieldTable = 0x04, MethodTable = 0x06, ReferenceTable = 0x0A;

    /// <summary>Gets whether the getter only returns a field.</summary>
    public static bool IsPlain(PropertyInfo property) =>
        property.GetMethod?.GetMethodBody()?.GetILAsByteArray() is [_, LoadField, _, _, _, _, _];

    public static int SizeOf(PropertyInfo property) =>
        property.GetMethod?.GetMethodBody()?.GetILAsByteArray()?.Length ?? 0;

    /// <summary>Gets the instance fields that a getter reads or writes, also through other methods of its type.
    /// Returns null if an override could use others.</summary>
    public static HashSet<FieldInfo>? FieldsOf(PropertyInfo property, bool written = false)
    {
        List<(FieldInfo Field, bool IsWritten)> uses = [];
        return property.GetMethod is { } getter && Scan(getter, property.DeclaringType!, uses, [])
            ? [.. uses.Where(use => use.IsWritten == written).Select(use => use.Field)]
            : null;
    }

    // Trying every offset needs no table of opcodes. An operand that looks like an instruction only adds a field.
    private static bool Scan(MethodBase method, Type owner, List<(FieldInfo, bool)> uses, HashSet<MethodBase> seen)
    {
        if (method.GetMethodBody()?.GetILAsByteArray() is not { } code)
        {
            return false;
        }

        seen.Add(method);
        for (int at = 0; at + 4 < code.Length; at++)
        {
            if (code[at] is not (Call or CallVirtual or LoadField or LoadFieldAddress or StoreField or LoadFunction)
                || code[at + 4] is not (FieldTable or MethodTable or ReferenceTable)
                || Resolve(method, BinaryPrimitives.ReadInt32LittleEndian(code.AsSpan(at + 1))) is not { } member
                || member.DeclaringType is not { IsInterface: false, BaseType: not null } type
                || !type.IsAssignableFrom(owner))
            {
                continue;
            }

            if (member is FieldInfo { IsStatic: false } field)
            {
                uses.Add((field, code[at] == StoreField));
            }
            else if (member is MethodInfo called && !seen.Contains(called))
            {
                bool isOverridable = code[at] == CallVirtual && called is { IsVirtual: true, IsFinal: false };
                if (isOverridable || !Scan(called, owner, uses, seen))
                {
                    return false;
                }
            }
        }

        return true;
    }

    private static MemberInfo? Resolve(MethodBase method, int token)
    {
        try
        {
            return method.Module.ResolveMember(token, method.DeclaringType!.GenericTypeArguments, null);
        }
        catch (Exception error) when (error is ArgumentException or BadImageFormatException)
        {
            return null;
        }
    }
}
