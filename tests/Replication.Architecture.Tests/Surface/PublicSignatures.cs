using System.Reflection;
using System.Text.Json.Serialization;

namespace Replication.Architecture.Tests.Surface;

/// <summary>Finds the types that an assembly exposes in its public API.</summary>
internal static class PublicSignatures
{
    private const BindingFlags Declared = BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Instance
        | BindingFlags.Static | BindingFlags.DeclaredOnly;

    /// <summary>Every type that a signature of the public surface names, with where it occurs.</summary>
    public static IEnumerable<(Type Owner, string Where, Type Type)> TypesInSignatures(Assembly assembly)
    {
        foreach (Type type in assembly.GetExportedTypes())
        {
            // A caller's generated JSON context creates the converter, so that must be public too.
            Type converter = type.GetCustomAttribute<JsonConverterAttribute>()?.ConverterType ?? typeof(object);
            Type[] direct = [.. type.GetInterfaces(), type.BaseType ?? typeof(object), converter];
            foreach (Type used in direct.SelectMany(Parts))
            {
                yield return (type, type.ToString(), used);
            }

            foreach (MemberInfo member in type.GetMembers(Declared).Where(IsVisible))
            {
                foreach (Type used in TypesOf(member).SelectMany(Parts))
                {
                    yield return (type, $"{type}.{member.Name}", used);
                }
            }
        }
    }

    private static IEnumerable<Type> TypesOf(MemberInfo member) => member switch
    {
        MethodInfo m => m.GetParameters().Select(p => p.ParameterType).Append(m.ReturnType),
        ConstructorInfo c => c.GetParameters().Select(p => p.ParameterType),
        PropertyInfo p => [p.PropertyType],
        FieldInfo f => [f.FieldType],
        EventInfo e => [e.EventHandlerType!],
        _ => [],
    };

    private static IEnumerable<Type> Parts(Type type)
    {
        if (type.HasElementType)
        {
            return Parts(type.GetElementType()!);
        }

        return type.IsGenericType ? type.GetGenericArguments().SelectMany(Parts).Append(type) : [type];
    }

    private static bool IsVisible(MemberInfo member) => member switch
    {
        MethodBase m => m.IsPublic || m.IsFamily || m.IsFamilyOrAssembly,
        FieldInfo f => f.IsPublic || f.IsFamily || f.IsFamilyOrAssembly,
        PropertyInfo p => p.GetAccessors(nonPublic: true).Any(IsVisible),
        EventInfo e => IsVisible(e.AddMethod!),
        _ => false,
    };
}
