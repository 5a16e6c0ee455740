using System.Linq.Expressions;
using System.Reflection;
using System.Reflection.Emit;
using System.Reflection.Metadata;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Replication.Generated;

/// <summary>Creates the types that <see cref="TypeSource"/> describes, much faster than a compiler. A record gets its
/// properties and constructor, but not its equality.</summary>
internal sealed class TypeEmitter
{
    private const MethodAttributes Accessor = MethodAttributes.SpecialName | MethodAttributes.HideBySig;

    private readonly Bindings _bindings = new(new DefaultJsonTypeInfoResolver(), isCompiled: false);
    private readonly Dictionary<string, Type> _types = [];
    private readonly ModuleBuilder _module;

    // A collectible assembly would be slower, and the serializers' caches would keep many alive anyway.
    private TypeEmitter(Family family) => _module = AssemblyBuilder
        .DefineDynamicAssembly(new($"Family{family.Seed}"), AssemblyBuilderAccess.Run).DefineDynamicModule("Types");

    public static Bindings Emit(Family family)
    {
        TypeEmitter emitter = new(family);
        foreach (Shape shape in family.Shapes())
        {
            emitter._types[shape.Code] = emitter.Define(shape);
        }

        foreach (Release release in family.Releases)
        {
            Type client = typeof(ReflectionClient<>).MakeGenericType(emitter._types[release.Type.Code]);
            emitter._bindings.Clients[release.Type.Code] = (Client)Activator.CreateInstance(client)!;
        }

        if (family.Index is { } index)
        {
            Type item = emitter._types[family.Releases[index.Release].Type.Code];
            emitter._bindings.IndexMembers.AddRange(index.Paths.Select(path => LambdaOf(item, path)));
        }

        return emitter._bindings;
    }

    private static LambdaExpression LambdaOf(Type item, Member[] path)
    {
        ParameterExpression parameter = Expression.Parameter(item, "x");
        Expression body = path.Aggregate<Member, Expression>(parameter, (owner, member) =>
        {
            // As the compiler does, this takes the member from the type that declares it.
            Type declaring = owner.Type.GetMember(member.Name)[0].DeclaringType!;
            return Expression.MakeMemberAccess(owner, declaring.GetMember(member.Name)[0]);
        });
        return Expression.Lambda(
            typeof(Func<,>).MakeGenericType(item, typeof(object)),
            body.Type.IsValueType ? Expression.Convert(body, typeof(object)) : body, parameter);
    }

    private static CustomAttributeBuilder AttributeOf(Annotation annotation) => annotation.Argument switch
    {
        null => new(annotation.Type.GetConstructor([])!, []),
        JsonIgnoreCondition condition => new(
            annotation.Type.GetConstructor([])!, [], [annotation.Type.GetProperty("Condition")!], [condition]),
        Type converter => new(annotation.Type.GetConstructor([typeof(Type)])!, [converter]),
        var argument => new(annotation.Type.GetConstructor([argument.GetType()])!, [argument]),
    };

    // CustomAttributeBuilder would name the assembly, and a dynamic one cannot be loaded by its name.
    private static void DeclareSubtype(TypeBuilder builder, Composite subtype, bool hasTag)
    {
        BlobBuilder blob = new();
        blob.WriteUInt16(1);
        blob.WriteSerializedString(subtype.Code);
        if (hasTag)
        {
            blob.WriteSerializedString(subtype.Tag);
        }

        blob.WriteUInt16(0);
        builder.SetCustomAttribute(
            typeof(JsonDerivedTypeAttribute).GetConstructor(hasTag ? [typeof(Type), typeof(string)] : [typeof(Type)])!,
            blob.ToArray());
    }

    private static void DefineEquality(TypeBuilder builder)
    {
        const MethodAttributes Override =
            MethodAttributes.Public | MethodAttributes.Virtual | MethodAttributes.HideBySig;
        ILGenerator equals = builder.DefineMethod("Equals", Override, typeof(bool), [typeof(object)]).GetILGenerator();
        equals.Emit(OpCodes.Ldc_I4_1);
        equals.Emit(OpCodes.Ret);
        ILGenerator hash = builder.DefineMethod("GetHashCode", Override, typeof(int), []).GetILGenerator();
        hash.Emit(OpCodes.Ldc_I4_0);
        hash.Emit(OpCodes.Ret);
    }

    private static void MarkGenerated(Action<CustomAttributeBuilder> set) =>
        set(AttributeOf(new(typeof(CompilerGeneratedAttribute))));

    private Type Define(Shape shape)
    {
        if (shape is Generic generic)
        {
            MethodInfo build = BuilderOf(generic);
            _bindings.Builders[shape.Code] = items => build.Invoke(null, [items])!;
            return build.ReturnType;
        }

        if (shape is not Composite type)
        {
            return ((Leaf)shape).Type;
        }

        Type defined = Define(type, type.Inherited > 0
            ? Define(new($"{type.Code}Base", type.Kind, type.Members[..type.Inherited]), null)
            : null);
        Bind(type, defined);
        Array.ForEach(type.Subtypes, subtype => Bind(subtype, Define(subtype, defined)));
        return defined;
    }

    private MethodInfo BuilderOf(Generic generic) => typeof(Build).GetMethod(generic.Kind.Builder)!
        .MakeGenericMethod([.. generic.Arguments.Select(argument => _types[argument.Code])]);

    private void Bind(Composite shape, Type type)
    {
        const BindingFlags Any = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic;
        _bindings.Types[shape.Code] = (type, () => RuntimeHelpers.GetUninitializedObject(type));
        foreach (Member member in shape.Members.Where(member => member.HasState))
        {
            FieldInfo field = type.GetField(member.FieldName, Any) ?? type.BaseType!.GetField(member.FieldName, Any)!;
            _bindings.Slots[(shape.Code, member.Name)] = new(field.GetValue, field.SetValue);
        }
    }

    private Type Define(Composite type, Type? parent)
    {
        TypeBuilder builder = _module.DefineType(
            type.Code,
            TypeAttributes.Public | (type.IsAbstract ? TypeAttributes.Abstract : 0)
                | (type.IsValueType ? TypeAttributes.Sealed | TypeAttributes.SequentialLayout : 0),
            parent ?? (type.IsValueType ? typeof(ValueType) : typeof(object)));
        foreach (Annotation annotation in Annotation.Of(type))
        {
            builder.SetCustomAttribute(AttributeOf(annotation));
        }

        foreach (Composite subtype in type.Polymorphism == Polymorphism.Undeclared ? [] : type.Subtypes)
        {
            DeclareSubtype(builder, subtype, type.Polymorphism == Polymorphism.Discriminated);
        }

        Dictionary<string, FieldInfo> fields = [];
        Dictionary<string, MemberInfo> readers = [];
        foreach (Member member in type.Members.Skip(type.Inherited))
        {
            FieldBuilder? field = member.HasState ? DefineField(builder, member) : null;
            MemberInfo? source = member.Source is not { } name ? field
                : readers.GetValueOrDefault(name)
                    ?? (MemberInfo?)parent!.GetField(name) ?? parent.GetMethod($"get_{name}");
            fields[member.Name] = field!;
            readers[member.Name] = member.IsField ? field! : DefineProperty(builder, member, source);
        }

        if (!type.IsValueType || type.Parameters is not [])
        {
            DefineConstructor(builder, type, fields);
        }

        if (type.Kind == TypeKind.Entity && parent is null)
        {
            DefineEquality(builder);
        }

        return builder.CreateType();
    }

    private FieldBuilder DefineField(TypeBuilder builder, Member member)
    {
        bool isReadOnly =
            member.Form is Form.InitOnly or Form.Parameter or Form.Positional or Form.GetOnly or Form.ReadOnlyField;
        FieldBuilder field = builder.DefineField(
            member.FieldName, _types[member.Shape.Code],
            (member.IsField ? FieldAttributes.Public : FieldAttributes.Private)
                | (isReadOnly ? FieldAttributes.InitOnly : 0));
        foreach (Annotation annotation in member.IsField ? Annotation.Of(member) : [])
        {
            field.SetCustomAttribute(AttributeOf(annotation));
        }

        if (member.FieldName[0] == '<')
        {
            MarkGenerated(field.SetCustomAttribute);
        }

        return field;
    }

    /// <summary>Defines a property that reads a field or another getter, and returns its getter.</summary>
    private MethodBuilder DefineProperty(TypeBuilder builder, Member member, MemberInfo? source)
    {
        Type type = _types[member.Shape.Code];
        PropertyBuilder property =
            builder.DefineProperty(member.Name, PropertyAttributes.None, CallingConventions.HasThis, type, []);
        foreach (Annotation annotation in Annotation.Of(member))
        {
            property.SetCustomAttribute(AttributeOf(annotation));
        }

        MethodBuilder getter = builder.DefineMethod($"get_{member.Name}", Accessor | MethodAttributes.Public, type, []);
        ILGenerator code = getter.GetILGenerator();
        if (source is FieldInfo field)
        {
            code.Emit(OpCodes.Ldarg_0);
            code.Emit(OpCodes.Ldfld, field);
        }
        else if (source is MethodInfo other)
        {
            code.Emit(OpCodes.Ldarg_0);
            code.Emit(OpCodes.Call, other);
        }

        if (member.Formula is { } formula)
        {
            code.Emit(OpCodes.Call, typeof(Formulas).GetMethod(formula)!);
        }
        else if (member.Form != Form.Backed)
        {
            MarkGenerated(getter.SetCustomAttribute);
        }

        code.Emit(OpCodes.Ret);
        property.SetGetMethod(getter);
        if (member.Form is Form.Settable or Form.InitOnly or Form.Positional or Form.PrivateSetter)
        {
            property.SetSetMethod(DefineSetter(builder, member, (FieldInfo)source!));
        }

        return getter;
    }

    private MethodBuilder DefineSetter(TypeBuilder builder, Member member, FieldInfo field)
    {
        MethodBuilder setter = builder.DefineMethod(
            $"set_{member.Name}",
            Accessor | (member.Form == Form.PrivateSetter ? MethodAttributes.Private : MethodAttributes.Public),
            CallingConventions.HasThis, typeof(void), field.IsInitOnly ? [typeof(IsExternalInit)] : null, null,
            [_types[member.Shape.Code]], null, null);
        MarkGenerated(setter.SetCustomAttribute);
        ILGenerator code = setter.GetILGenerator();
        code.Emit(OpCodes.Ldarg_0);
        code.Emit(OpCodes.Ldarg_1);
        code.Emit(OpCodes.Stfld, field);
        code.Emit(OpCodes.Ret);
        return setter;
    }

    private void DefineConstructor(TypeBuilder builder, Composite type, Dictionary<string, FieldInfo> fields)
    {
        Member[] parameters = type.Parameters;
        bool isPrivate = type.Constructor == Constructor.Private;
        ConstructorBuilder constructor = builder.DefineConstructor(
            isPrivate ? MethodAttributes.Private : type.IsAbstract ? MethodAttributes.Family : MethodAttributes.Public,
            CallingConventions.HasThis, [.. parameters.Select(member => _types[member.Shape.Code])]);
        if (parameters is not [] && (isPrivate || type.IsValueType))
        {
            constructor.SetCustomAttribute(AttributeOf(new(typeof(JsonConstructorAttribute))));
        }

        ILGenerator code = constructor.GetILGenerator();
        foreach (Member member in type.Members.Skip(type.Inherited).Where(m => m.Initial is not null && !m.IsParameter))
        {
            code.Emit(OpCodes.Ldarg_0);
            LoadInitial(code, member.Shape, member.Initial!);
            code.Emit(OpCodes.Stfld, fields[member.Name]);
        }

        if (!type.IsValueType)
        {
            code.Emit(OpCodes.Ldarg_0);
            code.Emit(OpCodes.Call, builder.BaseType!
                .GetConstructor(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic, [])!);
        }

        foreach ((int index, Member member) in parameters.Index())
        {
            ParameterBuilder parameter = constructor.DefineParameter(
                index + 1, member.Initial is null ? ParameterAttributes.None : ParameterAttributes.Optional,
                member.CamelName + (type.Constructor == Constructor.Misnamed ? "Value" : ""));
            if (member.Initial is { } sample)
            {
                parameter.SetConstant(Scalars.Create(member.Shape.Code, sample));
            }

            code.Emit(OpCodes.Ldarg_0);
            code.Emit(OpCodes.Ldarg_S, (byte)(index + 1));
            code.Emit(OpCodes.Stfld, fields[member.Name]);
        }

        code.Emit(OpCodes.Ret);
    }

    private void LoadInitial(ILGenerator code, Shape shape, string sample)
    {
        if (shape is Composite)
        {
            code.Emit(OpCodes.Newobj, _types[shape.Code].GetConstructor([])!);
        }
        else if (shape is Generic generic)
        {
            code.Emit(OpCodes.Ldc_I4, sample == "" ? 0 : 1);
            code.Emit(OpCodes.Newarr, typeof(object));
            if (sample != "")
            {
                code.Emit(OpCodes.Dup);
                code.Emit(OpCodes.Ldc_I4_0);
                LoadBoxed((Leaf)generic.Element);
                code.Emit(OpCodes.Stelem_Ref);
            }

            code.Emit(OpCodes.Call, BuilderOf(generic));
        }
        else
        {
            LoadBoxed((Leaf)shape);
            code.Emit(OpCodes.Unbox_Any, _types[shape.Code]);
        }

        void LoadBoxed(Leaf leaf)
        {
            code.Emit(OpCodes.Ldstr, leaf.Scalar.Code);
            code.Emit(OpCodes.Ldstr, sample);
            code.Emit(OpCodes.Call, typeof(Scalars).GetMethod(nameof(Scalars.Create))!);
        }
    }
}
