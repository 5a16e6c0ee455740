using System.CommandLine;
using Replication.Embedded.Machines;
using Replication.Embedded.Scale;
using Replication.Tooling;

RootCommand command = new("Measures embedded nodes.") { NodeCommand.Create(), ScaleCommand.Create() };
return CommandRunner.Run(command, args);
