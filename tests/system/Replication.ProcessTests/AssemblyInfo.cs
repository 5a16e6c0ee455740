// These tests mostly wait for other processes, so three classes run at once, even on two cores.
[assembly: Xunit.v3.Parallelization(MaxThreads = 3)]
