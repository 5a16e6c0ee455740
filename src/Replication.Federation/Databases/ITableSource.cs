namespace Replication.Federation.Databases;

/// <summary>A source that reads a table or view.</summary>
internal interface ITableSource
{
    SqlTable Table { get; }
}
