// Tests start processes that share few cores: one after the other, and beside them those of MostlyWaiting.
[assembly: CollectionBehavior(CollectionBehavior.CollectionPerAssembly)]
