namespace Replication.Invoking;

/// <summary>A store whose calls an invoker runs.</summary>
internal sealed class InvokedStore(string name, Invoker<IKeyValueStore> invoker)
    : DelegatingKeyValueStore(name, invoker);
