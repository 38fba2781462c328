%% A parse transform for all suites, by which a failed `eventually' names its line and its cause.
%%
%% The call keeps its stack frame, even as the last one of a case. A condition that is written in
%% the call, such as `length(Up) > 2', records its operands, so the failure says more than `false'.
-module(wait_transform).

-export([parse_transform/2]).

parse_transform(Forms, _Options) ->
    [case Form of
         {function, _, _, _, _} -> erl_syntax:revert(erl_syntax_lib:map(fun rewrite/1, Form));
         _ -> Form
     end || Form <- Forms].

rewrite(Node) ->
    case erl_syntax:revert(Node) of
        {call, At, {atom, _, eventually} = Name, Arguments} -> wait(At, Name, Arguments);
        {call, At, {remote, _, {atom, _, eventually}, {atom, _, Wait}} = Name, Arguments}
          when Wait =:= eventually; Wait =:= for_up_to ->
            wait(At, Name, Arguments);
        Other -> Other
    end.

wait(At, Name, Arguments) ->
    {match, At, {atom, At, ok}, {call, At, Name, lists:map(fun argument/1, Arguments)}}.

argument({'fun', At, {clauses, [{clause, ClauseAt, [], [], Body}]}}) ->
    Observed = lists:droplast(Body) ++ [condition(lists:last(Body))],
    {'fun', At, {clauses, [{clause, ClauseAt, [], [], Observed}]}};
argument(Other) ->
    Other.

condition({op, At, 'not', Operand}) -> {op, At, 'not', condition(Operand)};
condition({op, At, Op, Left, Right}) when Op =:= 'andalso'; Op =:= 'orelse' ->
    {op, At, Op, condition(Left), condition(Right)};
condition({op, At, Op, Left, Right}) -> {op, At, Op, operand(Left), operand(Right)};
condition({call, At, Name, Arguments}) -> {call, At, Name, lists:map(fun operand/1, Arguments)};
condition(Other) -> Other.

%% The reader has the literals in the source.
operand(Expression) ->
    At = element(2, Expression),
    case erl_syntax:is_literal(Expression) of
        true -> Expression;
        false -> {call, At, {remote, At, {atom, At, eventually}, {atom, At, operand}}, [Expression]}
    end.
