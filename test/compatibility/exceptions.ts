/** An intended difference between earlier releases and today's package. */
interface Exception {
  /** The releases whose programs can notice it, by the names of their folders. */
  readonly versions: readonly string[];
  /** What differs, and why the earlier release was not followed. */
  readonly reason: string;
  /**
   * The lines with which `types.slow.test.ts` reports it, for each of these versions. That test fails if one is no longer
   * reported. Omitted for what it cannot see: inference and behaviour.
   */
  readonly reported?: readonly string[];
}

/** Every intended difference. Any other one is a bug. */
export const EXCEPTIONS: readonly Exception[] = [
  {
    versions: ["4c49051"],
    reason:
      "These options accept more values, which a program notices only if it reads them from a value of that type. " +
      "Programs of e88c317b assign the new values.",
    reported: [
      'SupervisorOptions.trace may also be "results"',
      "KvWatchOptions.after may also be string",
      "RaftOptions.cacheBytes may also be undefined",
      "RaftOptions.commitNewsMs may also be undefined",
      "RaftOptions.maxInflightBytes may also be undefined",
      "RaftOptions.maxInflightMessages may also be undefined",
      "RaftOptions.maxMessageBytes may also be undefined",
      "RaftOptions.snapshotTail may also be undefined",
      "RaftOptions.snapshotTailMax may also be undefined",
    ],
  },
  {
    versions: ["4c49051"],
    reason:
      "A machine's `migrate` also gets the target version, which a program notices only if it calls that method through " +
      "the interface. Machines of e88c317b declare the parameter as a number, so it cannot be optional.",
    reported: ["DurableStateMachine.migrate(to) is required"],
  },
  {
    versions: ["3582db5"],
    reason: "`RestoreOptions.peers` was `readonly []` by mistake. It takes names again, as in e88c317b.",
    reported: ["RestoreOptions.peers was readonly [], and is readonly string[]"],
  },
  {
    versions: ["3582db5"],
    reason:
      "With catch-all or overlapping overloads, an input that the machine's last overload accepts has that overload's " +
      "result or answer, also in `hasMore` of `alarm`. Programs of e88c317b rely on that wider type. Delete the " +
      "catch-all for exact types. See `overloads-before-a-catch-all` in test/types/cases/added.ts.",
  },
  {
    versions: ["3582db5"],
    reason:
      "`Parameters` and `ConstructorParameters` of a widened function, its `call` and `apply`, and the inferred " +
      "parameters of its mocks have only ids, paths as strings, and the last overload's input. So do higher-order " +
      "wrappers of `Supervisor.start`, `open`, `replicate` and the typed calls. Programs of e88c317b use these as " +
      "strings. Write `PeerRef`, `WithRefs`, `CommandOf` or `QueryOf`.",
  },
  {
    versions: ["e88c317"],
    reason:
      "With an explicit type argument, as in `Parameters<typeof cluster.query<number>>`, the options also have handles " +
      "and URLs, as in 3582db5f: TypeScript instantiates the signature as it does for a call.",
  },
  {
    versions: ["e88c317", "3582db5"],
    reason:
      "`query` and `read` cannot be called on a union of a cluster, peer or session with a program's own type that " +
      "declares a generic `query<Answer>`. TypeScript calls such a union only if the type parameters are identical, and " +
      "these have gained `Use`. Overloads instead would break unions of a cluster with a session. Give the variable " +
      "the type `Engine`, or the program's own interface.",
  },
  {
    versions: ["e88c317"],
    reason:
      "`SimulationReport` and `RunResult` have new required fields, `Supervisor` and `SharedCluster` have `health`, and " +
      "`ProblemCode` and `CheckName` have new members. A complete mock or an exhaustive `switch` notices that, but " +
      "results, classes and unions of codes could otherwise never grow.",
  },
  {
    versions: ["3582db5"],
    reason:
      "If `old` escapes from a compatible class's `migrate`, or is read by a computed name, older code is refused for an " +
      "object that lacks a field which it declares, as in e88c317b. 3582db5f added the field's initial value, which the " +
      "next migration could copy over the renamed value. `arguments` and a rest parameter count as escapes: name `old`.",
  },
  {
    versions: ["e88c317"],
    reason:
      "A `migrate` that changes the items of a field gets copies of them in `old`, so `===` does not find them, and a " +
      "later step does not see an earlier one there. One that changes a record or collection other than an item through " +
      "both `old` and `this` is refused. Migrations of 3582db5f rely on the copies; see test/services/object/migrations/cases.js.",
  },
  {
    versions: ["90eb0ef"],
    reason:
      "A record whose list `migrate` searches with `indexOf` or `includes` stays shared with `old` when an item is " +
      "removed, as in 3582db5f, whose migrations would otherwise get the item back. So a loop over that list in `old` " +
      'skips items, with a warning. Loop over a copy of the list in `this`. See "remove from a list within a record, ' +
      'while looping over old" in test/services/object/migrations/cases.js.',
  },
  {
    versions: ["e88c317", "90eb0ef"],
    reason:
      "A `migrate` that finds an item of `old` by identity, and then changes a typed array, an instance with `encode` " +
      "or a sealed object in it, gets copies and a warning, so it does not find the item. Migrations of 3582db5f reset " +
      'such a value and refill it from `old`. Find the item in `this`. See "find an item by identity, and change a ' +
      'value with its own encoding".',
  },
  {
    versions: ["e88c317", "3582db5"],
    reason:
      "If `migrate` empties a list in a record that it searches, `old` keeps the list's items, as in 90eb0ef3, since " +
      "the same code begins a refill from `old`. So spreading that record of `old` brings them back, with a warning. " +
      'Spread the record of `this`. See "empty a list for good, then add defaults from old".',
  },
  {
    versions: ["90eb0ef"],
    reason:
      "A `migrate` that changes one item through both `this` and `old` is refused, as in 3582db5f, if it writes to a " +
      "collection within an item after reading it through the other side. With shared items, such a loop may never " +
      "end. Read and change only `this`.",
  },
  {
    versions: ["e88c317", "3582db5", "90eb0ef"],
    reason:
      "`migrate` may be undone and run up to four times if it reads a kept field through both sides, may write to " +
      "a kept record that it reads from `old`, or stores a frozen `old`. Only a further run reveals a write that " +
      "restores the former value. A migration notices that if it prints, or changes a module's variable. Change " +
      "nothing outside the object.",
  },
  {
    versions: ["e88c317", "3582db5", "90eb0ef"],
    reason:
      "In the run that records writes, the properties of items are accessors, and their arrays, Maps, Sets and Dates " +
      "have hidden ones for their methods, which `Reflect.ownKeys` lists. If that makes `migrate` throw, or make or " +
      "skip a write, it may get copies where it needs the items of `this`, or the reverse. Read the items from `this`.",
  },
  {
    versions: ["3582db5", "90eb0ef", "ec3c4a1"],
    reason:
      "If `migrate` adds an element to an item's list and removes it again, or sloppy code does so with a property, " +
      "`old` may show it meanwhile, without a warning. Such a property is noticed only in a field's first record, " +
      "while that field of `old` is read. Counting the keys of all records made large migrations hang. Add it to a copy.",
  },
  {
    versions: ["ec3c4a1"],
    reason:
      "A `migrate` that reads a field only through `old` runs once, and gets copies. A write to them that restores " +
      "the former value gives no warning. One that reads the field through both sides, and adds a property to an " +
      "item or writes to a long list of primitives in it, gets copies and a warning, as in 90eb0ef3.",
  },
  {
    versions: ["e88c317", "90eb0ef"],
    reason:
      "If sloppy code assigns to an item the value that it has, or adds a property and removes it again, `migrate` may " +
      "get copies and a warning, as in strict code, so `===` does not find the item. 90eb0ef3 missed such writes, and " +
      "so lost values. Find it in `this`.",
  },
  {
    versions: ["e88c317", "3582db5", "90eb0ef"],
    reason:
      "A `migrate` that reads a kept field from `old` and changes it in place logs a warning even if its result is " +
      "correct, since that depends on what `old` shares with `this`. Read and change that field through `this`.",
  },
  {
    versions: ["e88c317", "3582db5"],
    reason:
      "Test clusters have `health`, `SimulationReport` has `soloCalls`, and `ProblemCode` and `CheckName` have new " +
      "members. Only a complete mock or an exhaustive `switch` notices that.",
    reported: ["SimulatedCluster.health is required"],
  },
  {
    versions: ["e88c317", "3582db5"],
    reason:
      "A choice between two functions cannot be called, such as `propose` or `query`, or `spawnCluster` or " +
      "`Supervisor.start`, since their type parameters differ. Equal ones would break unions with a program's own " +
      "interface. Call each function in a branch of its own.",
  },
  {
    versions: ["3582db5"],
    reason:
      "`bind` of a widened function takes only ids, so `faults.link.bind(faults, peer)` refuses a handle. Pass " +
      "`peer.id`, or write an arrow function.",
  },
  {
    versions: ["3582db5"],
    reason:
      "A generic wrapper over `Faults<R>` or `LabHelpers<R>` infers `string` for `R`, and then refuses handles. Give " +
      "it the type argument `PeerRef`.",
  },
  {
    versions: ["3582db5"],
    reason:
      "`flotilla check` takes any line after an error in Jepsen's history.txt for a part of that error, since errors " +
      "span lines. 3582db5f refused such a file, whether it was damaged or not. Check history.edn instead, in which " +
      "every event is delimited.",
  },
  {
    versions: ["90eb0ef"],
    reason:
      "If the leader hangs and the peers that answer lack a watch's changes, the watch throws `ERR_COMPACTED` after " +
      "about five seconds for each silent peer, as in 3582db5f. 90eb0ef3 waited for the leader. Silent followers delay " +
      "that error too: it takes 11 s with two and 16 s with three, where 90eb0ef3 took 6 s. Read the keys again.",
  },
  {
    versions: ["90eb0ef"],
    reason:
      "`inspect` lists a store whose disk is silent as `UNKNOWN` and not as refused, and a backup that lacks only such " +
      "stores fails with `ERR_STORAGE_FAILED`, since they may be intact. The exit codes are the same.",
  },
  {
    versions: ["e88c317", "3582db5", "90eb0ef"],
    reason: "`Host` has `health`, as the manual promises of every cluster. Only a complete mock notices that.",
  },
  {
    versions: ["e88c317", "3582db5", "90eb0ef"],
    reason:
      "While etcd is full, a method in `reads` overtakes the calls of its process that wait for room, where it timed " +
      "out behind them. Await a write before a read that must see it.",
  },
  {
    versions: ["e88c317", "3582db5", "90eb0ef"],
    reason:
      "Hosts of these releases refuse a prefix to which this version has moved a user's state machine, since its " +
      "constructor would draw other random numbers there. A move cannot tell whether it draws any. Upgrade the hosts.",
  },
  {
    versions: ["90eb0ef"],
    reason:
      "Earlier backups of hosts do not record the constructor's seed. After a restore and a move, the constructor draws " +
      "other random numbers than on those hosts if the directory was started before the move, or if the hosts' data " +
      "had itself been moved there. A directory's backup with a snapshot of term 4 or more looks like one of hosts: " +
      "restored and moved without a start, it gets their seed, as in 90eb0ef3. Draw such numbers in `apply`.",
  },
  {
    versions: ["4c49051", "e88c317", "3582db5", "90eb0ef"],
    reason:
      "`cas` finds two invalid dates equal. These releases asked `isDeepStrictEqual`, whose answer depends on the " +
      "version of Node.js, and the log does not record it. So a `cas` that failed for that reason is replayed as a " +
      "swap. Take a snapshot before the upgrade.",
  },
  {
    versions: ["4c49051", "e88c317", "3582db5", "90eb0ef"],
    reason:
      "In `query`, `snapshot`, `restore` and `opened`, `performance.now()` has the origin that it has in `apply`, so " +
      "that their readings can be compared. Durations are the same, and `timeOrigin` is 0. Marks and measures " +
      "keep the thread's origin: subtract two readings of `now()` instead. `timeOrigin` is also 0 in `apply` and while " +
      "the module loads, so a captured origin plus `now()` is wrong in the module's timers. Use `Date.now()` there.",
  },
  {
    versions: ["4c49051", "e88c317", "3582db5", "90eb0ef"],
    reason:
      "With a directory, the check of replays calls `snapshot()` of a user's machine in memory twice at a stop and " +
      "once in the next replay, reads each result on every peer, and warns of a replay by new rules. `ProblemCode` has " +
      "new members. Those calls can delay a stop by 5 s, or crash each peer once per start. Set `checkReplay: false`.",
  },
  {
    versions: ["4c49051", "e88c317", "3582db5", "90eb0ef"],
    reason:
      "A call that stays in native code for about seven seconds past `stuckMs` fails its query or a first start with " +
      "`ERR_WEDGED`, and `stop()` does not wait for it, so the directory stays locked until it returns. It cannot be " +
      "told from one that never returns. Raise `stuckMs`.",
  },
  {
    versions: ["4c49051", "e88c317", "3582db5", "90eb0ef"],
    reason:
      "A module that starts a cluster of itself while a peer loads it is refused, even if it limits the depth. Keep " +
      "the class in a file of its own, or start only if `isMainThread`.",
  },
  {
    versions: ["4c49051", "e88c317", "3582db5", "90eb0ef"],
    reason:
      "In a simulation, `Date` shows the run's clock within a workload's `command`, `query` and `calls`, and within a " +
      "model's `step`, where it showed the real time. The errors that a model gets have their plain fields.",
  },
  {
    versions: ["4c49051", "e88c317", "3582db5", "90eb0ef"],
    reason:
      "Half of the solo runs begin on another date than 2026-01-01, and most jump to deadlines. A workload or a " +
      "machine with fixed dates needs `soloDate`. There are new warnings: of the local time zone, and of a result " +
      "that cannot be sent.",
  },
  {
    versions: ["90eb0ef"],
    reason:
      "Solo runs reject a command or query that cannot be encoded, as clusters do, and give the clusters' warnings. " +
      "Their traces show dates instead of seconds, and cut long values. Costly runs end earlier, and so can miss a " +
      "late bug. The fields of their `earlier` are accessors. An invariant that returns an empty string holds.",
  },
  {
    versions: ["ec3c4a1"],
    reason:
      '`checkReplay` accepts "results", which a program notices only if it reads the option from a value of that ' +
      "type.",
    reported: [
      'OpenOptions.checkReplay may also be "results"',
      'ReplicateOptions.checkReplay may also be "results"',
      'SupervisorOptions.checkReplay may also be "results"',
      'StartOptions.checkReplay may also be "results"',
      'ClusterOptions.checkReplay may also be "results"',
      'SimulatedClusterOptions.checkReplay may also be "results"',
    ],
  },
  {
    versions: ["ec3c4a1"],
    reason:
      "A replay whose snapshot has other bytes, and whose results are the same, gives a warning in the log and no " +
      "problem in `health()`, since a new format has the same effect. Of a large result, only a part is compared. The " +
      "digests have changed, so the first start after an upgrade or a rollback compares nothing.",
  },
  {
    versions: ["90eb0ef"],
    reason:
      "A query that is running on a stalled leader stays there after a new leader is elected, since it could stall a " +
      "majority. A timer that a query sets reads `performance.now()` from the thread's origin, and the query from " +
      "1970. Subtract only readings from the same place.",
  },
  {
    versions: ["90eb0ef"],
    reason:
      "Without a leader, the owner's `stop()` waits 30 s for a snapshot that an attached release needs. After the " +
      'archive has recorded a loss, a read-only process with `wait: "all"` times out, since what it waits for is ' +
      "gone.",
  },
  {
    versions: ["ec3c4a1"],
    reason:
      "A host reads over a second connection only while it starts, since a firewall may forget that connection. So a " +
      "backup from a distant etcd is as slow as in 90eb0ef3. A release that may replay the log does so after 10 s " +
      "without a chunk of the snapshot, even if that would have come.",
  },
  {
    versions: ["90eb0ef", "ec3c4a1"],
    reason:
      "The simulator's warning about the time zone judges a call and not its use, so `new Date(year, month, " +
      "0).getDate()` gets it. It ignores `toString`, and notices `Temporal.Now` without a zone. A text snapshot " +
      "passes if a restore makes both states alike, as a binary one does. So a field that `restore` " +
      "drops from it is noticed only if a result or a query shows it.",
  },
  {
    versions: ["90eb0ef", "ec3c4a1"],
    reason:
      "The grader has four more scripts, and checks a reply whatever extra fields it has, so an unsafe solution that " +
      "passed may fail. A search has no verdict if a request has an extra field. With `--json`, the tests run in a " +
      "child process, and go on with the next part after an endless loop.",
  },
  {
    versions: ["90eb0ef", "ec3c4a1"],
    reason:
      "The etcd server's snapshot keeps auth on in flotilla, and for a root without a password in etcd too. A store of " +
      "10,000 versions or more is compacted up to five minutes later. `localhost` binds both loopback addresses, and " +
      "`dbSize` is at least 4,096.",
  },
];
