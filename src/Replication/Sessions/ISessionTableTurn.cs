namespace Replication.Sessions;

/// <summary>Lets one group of a node at a time hold its whole session table in memory.</summary>
internal interface ISessionTableTurn
{
    /// <summary>Waits for the turn, and does the work in it. Not for an executor's thread.</summary>
    void Run(Action work);

    /// <summary>Counts the table until the work ends. Only that work calls it.</summary>
    void Count(long bytes);
}
