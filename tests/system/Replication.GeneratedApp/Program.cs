using Replication.Generated;

if (args is ["write", var path])
{
    Directory.CreateDirectory(Path.GetDirectoryName(Path.GetFullPath(path))!);
    await File.WriteAllLinesAsync(path, SampleSource.Of([.. Sample.Seeds.Select(FamilyGenerator.Generate)]));
    return 0;
}

Report report = await Report.RunAsync(Sample.Seeds, Sample.Bind);
Console.WriteLine(report);
return report.HasFaults ? 1 : 0;
