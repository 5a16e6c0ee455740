using Replication.Primitives;

namespace Replication.Access;

/// <summary>A YAML file cannot be read or is invalid. The message has the form <c>FILE:LINE: problem</c>.</summary>
/// <param name="file">The file's name.</param>
/// <param name="line">The line, from 1; 0 if the problem concerns the whole file.</param>
/// <param name="problem">What is wrong, and what to do.</param>
public sealed class YamlFileException(string file, int line, string problem)
    : ArgumentException($"{(line > 0 ? $"{file}:{line}" : file)}: {Excerpt.OfMessage(problem)}")
{
    /// <summary>Gets the line, from 1; 0 if the problem concerns the whole file.</summary>
    public int Line { get; } = line;
}
