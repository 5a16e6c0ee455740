using Replication.Grpc;

namespace Replication.AspNetCore.Tests;

public sealed class LogWrapperTests
{
    [Theory]
    [InlineData(typeof(ReplicationNode))]
    [InlineData(typeof(ReplicationClient))]
    public void No_log_of_a_package_leaves_a_member_to_its_default(Type entry)
    {
        Type[] logs = [.. entry.Assembly.GetTypes().Where(type => type.IsAssignableTo(typeof(IReplicatedLog)))];

        Assert.NotEmpty(logs);
        Assert.DoesNotContain(
            logs.SelectMany(log => log.GetInterfaceMap(typeof(IReplicatedLog)).TargetMethods),
            method => method.DeclaringType == typeof(IReplicatedLog));
    }
}
