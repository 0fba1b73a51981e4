%% The closed loop of `flotilla bench versus` for ra. Starts three members, either in this Erlang node or in this one
%% and two more. The clients are processes in the leader's node. The state machine is a map, and periodically lets ra
%% take a snapshot and truncate the log.
%%
%% Arguments: <directory> one|three put|read <writer processes> <outstanding> <value bytes> <entries per snapshot>
%%            <warm-up ms> <measurement ms>
%%
%% runProgram in src/tools/bench/versus/program.ts describes the output.
-module(flotilla_ra).
-behaviour(ra_machine).
-export([main/0, start_member/1, load/4, runtime/0, init/1, apply/3]).

init(#{snapshot_every := Every}) -> {Every, #{}}.

apply(#{index := Index}, {put, Key, Value}, {Every, Map}) ->
    State = {Every, Map#{Key => Value}},
    case Index rem Every of
        0 -> {State, ok, [{release_cursor, Index, State}]};
        _ -> {State, ok}
    end.

main() ->
    %% Erlang starts this process with exits trapped, but it must terminate when a client fails.
    process_flag(trap_exit, false),
    [Folder, Form, Operation | Numbers] = init:get_plain_arguments(),
    [Writers, Outstanding, Bytes, Every, WarmMs, Ms] = [list_to_integer(Text) || Text <- Numbers],
    Nodes = nodes_of(Form, Folder),
    [ok = rpc(Node, start_member, [filename:join(Folder, atom_to_list(Node))]) || Node <- Nodes],
    Servers = case Nodes of
        [Node] -> [{Name, Node} || Name <- [m1, m2, m3]];
        _ -> [{m1, Node} || Node <- Nodes]
    end,
    {ok, _, []} = ra:start_cluster(default, flotilla, {module, ?MODULE, #{snapshot_every => Every}}, Servers),
    {ok, _, {_, LeaderNode} = Leader} = ra:members(hd(Servers), 30000),
    Clients = case Operation of
        "put" -> {put, min(Writers, Outstanding), Outstanding};
        "read" -> {read, Outstanding, Outstanding}
    end,
    {Times, Micros, Runtime} = rpc(LeaderNode, load, [Leader, Clients, binary:copy(<<"x">>, Bytes), {WarmMs, Ms, Nodes}]),
    ok = file:write_file(filename:join(Folder, "latencies"), [[integer_to_list(Time), $\n] || Time <- Times]),
    io:format("done ~b ~b ~b~n", [length(Times), Micros, Runtime]),
    halt(0).

rpc(Node, Function, Arguments) when Node =:= node() -> erlang:apply(?MODULE, Function, Arguments);
rpc(Node, Function, Arguments) -> erpc:call(Node, ?MODULE, Function, Arguments).

nodes_of("one", _) -> [node()];
nodes_of("three", Folder) ->
    Paths = lists:append([["-pa", Path] || Path <- code:get_path(), not lists:prefix(code:root_dir(), Path), Path =/= "."]),
    Start = fun(Name) ->
        {ok, _, Node} = peer:start_link(#{name => Name, host => "localhost",
            args => Paths ++ ["-kernel", "logger_level", "error", "-setcookie", atom_to_list(erlang:get_cookie())]}),
        Node
    end,
    Unique = filename:basename(Folder),
    [node() | [Start(list_to_atom(Unique ++ Suffix)) || Suffix <- ["_b", "_c"]]].

start_member(Folder) ->
    ok = filelib:ensure_dir(filename:join(Folder, "x")),
    {ok, _} = ra:start_in(Folder),
    ok.

runtime() -> element(1, erlang:statistics(runtime)).

%% Runs the closed loop with Processes client processes, which share the outstanding commands.
load(Leader, {Operation, Processes, Outstanding}, Value, {WarmMs, Ms, Nodes}) ->
    Loaded = case Operation of put -> []; read -> lists:seq(1, 1000) end,
    [{ok, ok, _} = ra:process_command(Leader, {put, key(At), Value}, 30000) || At <- Loaded],
    From = now_us() + WarmMs * 1000,
    Until = From + Ms * 1000,
    Self = self(),
    Runtimes = fun() -> lists:sum([rpc(Node, runtime, []) || Node <- Nodes]) end,
    spawn_link(fun() ->
        timer:sleep(WarmMs), Before = Runtimes(), timer:sleep(Ms), Self ! {runtime, Runtimes() - Before}
    end),
    Clients = [spawn_link(fun() ->
        Own = lists:seq(First, Outstanding, Processes),
        Self ! {self(), case Operation of
            put -> puts(Leader, Own, Value, From, Until);
            read -> read(Leader, First, From, Until, [])
        end}
    end) || First <- lists:seq(1, Processes)],
    Times = lists:append([receive {Client, Own} -> Own end || Client <- Clients]),
    End = now_us(),
    Runtime = receive {runtime, Used} -> Used end,
    {Times, End - From, Runtime}.

now_us() -> erlang:monotonic_time(microsecond).

key(At) -> integer_to_binary(At rem 1000).

%% A process pipelines all of its commands, as ra's own clients do for throughput.
puts(Leader, Own, Value, From, Until) ->
    [put(Leader, At, Value) || At <- Own],
    collect(Leader, Value, From, Until, []).

put(Leader, At, Value) -> ra:pipeline_command(Leader, {put, key(At), Value}, {At, now_us()}, normal).

collect(Leader, Value, From, Until, Times) ->
    receive
        {ra_event, _, {applied, Applied}} ->
            Now = now_us(),
            [put(Leader, At + 31, Value) || {{At, _}, _} <- Applied],
            New = [Now - Sent || {{_, Sent}, _} <- Applied, Now >= From],
            %% Continues until there is at least one latency.
            case {Now >= Until, New ++ Times} of
                {true, [_ | _] = All} -> All;
                {_, All} -> collect(Leader, Value, From, Until, All)
            end;
        {ra_event, _, {rejected, {not_leader, undefined, {At, _}}}} ->
            put(Leader, At, Value),
            collect(Leader, Value, From, Until, Times);
        {ra_event, _, {rejected, {not_leader, Other, {At, _}}}} ->
            put(Other, At, Value),
            collect(Other, Value, From, Until, Times)
    after 30000 -> exit(no_answer)
    end.

%% ra cannot pipeline reads, so each outstanding read has a process.
read(Leader, At, From, Until, Times) ->
    Sent = now_us(),
    Key = key(At),
    {ok, Value, _} = ra:consistent_query(Leader, fun({_, Map}) -> maps:get(Key, Map) end, 30000),
    true = is_binary(Value),
    Now = now_us(),
    New = if Now >= From -> [Now - Sent | Times]; true -> Times end,
    if Now >= Until, New =/= [] -> New; true -> read(Leader, At + 31, From, Until, New) end.
