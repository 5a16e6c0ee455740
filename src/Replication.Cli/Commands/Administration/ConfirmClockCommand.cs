using System.CommandLine;
using Replication.Cli.Output;
using Replication.Grpc;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Doctor;
using Replication.Grpc.Surveys;

namespace Replication.Cli.Commands;

/// <summary>Confirms this machine's time to every node whose clock jumped.</summary>
internal static class ConfirmClockCommand
{
    public static Command Create() => ClientContext.Define(
        new Command("confirm-clock", "Accept the time after a clock jump or a shutdown of more than 30 days.")
            .With(Confirmation.Yes),
        ExecuteAsync, hasStore: false);

    private static async Task ExecuteAsync(ClientContext context)
    {
        await context.GetGroupsAsync();
        ClusterSurvey cluster = context.Client.CreateSurvey();
        Survey survey =
            await context.Client.WaitAsync("Querying nodes", cluster.RunAsync(context.Timeout, CancellationToken.None));
        int[] waiting = [.. survey.Nodes.Where(node => node.Report?.HasTrustedUnixTimeMs == true).Select(n => n.Id)];
        if (waiting.Length > 0)
        {
            Confirmation.Require(
                context.Arguments,
                $"This tells {Amounts.Nodes(waiting)} that the time is {DateTimeOffset.UtcNow:u}. Check that date: log "
                + "time can never go back, and keys, sessions and history that are due by then will expire.");
        }

        List<string> errors = [];
        foreach (SurveyedNode node in survey.Nodes)
        {
            if (node.Report is null)
            {
                errors.Add($"Node {node.Id} at {node.Address} was not checked: {node.Error}");
                continue;
            }

            try
            {
                bool isConfirmed = waiting.Contains(node.Id) && await ConfirmAsync(cluster.ChannelTo(node)!, context);
                context.Print(
                    $"Node {node.Id}: {(isConfirmed ? "clock confirmed" : "nothing to confirm")}.",
                    new() { { "node", node.Id }, { "confirmed", isConfirmed } });
            }
            catch (CallException e)
            {
                errors.Add(e.IsFromServer || e.WasNeverSent
                    ? $"Node {node.Id} did not confirm: {e.Status.Detail}"
                    : $"Node {node.Id} did not reply, and may have accepted the time: {e.Status.Detail}");
            }
        }

        if (errors.Count > 0)
        {
            throw new NodeException(ExitCode.NotDone, DataText.Printable(string.Join(' ', errors)));
        }
    }

    private static async Task<bool> ConfirmAsync(NodeChannel channel, ClientContext context)
    {
        ConfirmClockResponse response = await channel.UnaryAsync<ConfirmClockRequest, ConfirmClockResponse>(
            static (node, request, options) => node.Diagnostics.ConfirmClockAsync(request, options),
            new() { UnixTimeMs = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() }, new(context.Timeout));
        return response.Confirmed;
    }
}
