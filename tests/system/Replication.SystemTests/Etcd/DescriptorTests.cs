using System.Reflection;
using Google.Protobuf.Reflection;

namespace Replication.SystemTests.Etcd;

/// <summary>Compares our .proto files with etcd's, as dotnet-etcd compiled them.</summary>
public sealed class DescriptorTests
{
    private static readonly FileDescriptor[] Theirs =
        [Etcdserverpb.RpcReflection.Descriptor, Mvccpb.KvReflection.Descriptor];

    private static readonly FileDescriptor[] Ours = [.. Assembly.Load("Replication.Etcd").GetTypes()
        .Where(type => type.Name.EndsWith("Reflection", StringComparison.Ordinal))
        .Select(type => (FileDescriptor)type.GetProperty("Descriptor")!.GetValue(null)!)
        .Where(file => file.Package is "etcdserverpb" or "mvccpb")];

    [Fact]
    public void Every_method_has_the_messages_and_fields_of_etcd()
    {
        Dictionary<string, MethodDescriptor> theirs = Methods(Theirs).ToDictionary(method => method.FullName);

        Assert.Contains(Methods(Ours), method => method.FullName == "etcdserverpb.KV.Txn");
        Assert.All(Methods(Ours), method =>
        {
            HashSet<string> different = Describe(method);
            different.SymmetricExceptWith(Describe(theirs[method.FullName]));
            Assert.True(different.Count == 0, string.Join('\n', different));
        });
    }

    private static IEnumerable<MethodDescriptor> Methods(FileDescriptor[] files) =>
        files.SelectMany(file => file.Services).SelectMany(service => service.Methods);

    private static HashSet<string> Describe(MethodDescriptor method)
    {
        HashSet<string> facts = [$"{method.FullName} streams {method.IsClientStreaming} {method.IsServerStreaming}"];
        Add(method.InputType);
        Add(method.OutputType);
        return facts;

        void Add(MessageDescriptor message)
        {
            foreach (FieldDescriptor field in facts.Add(message.FullName) ? message.Fields.InFieldNumberOrder() : [])
            {
                string type = field.FieldType switch
                {
                    FieldType.Message => field.MessageType.FullName,
                    FieldType.Enum => string.Concat(field.EnumType.Values.Select(each => (each.Name, each.Number))),
                    _ => $"{field.FieldType}",
                };
                facts.Add($"{field.FullName} {(field.FieldNumber, type, field.IsRepeated, field.HasPresence)}");
                if (field.FieldType == FieldType.Message)
                {
                    Add(field.MessageType);
                }
            }
        }
    }
}
