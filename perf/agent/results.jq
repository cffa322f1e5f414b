# Turns the lines that a row's client has printed in all runs into results for scripts/bench.
($row | split(" ")) as $words
| $words as [$system, $kind]
| ($words[2] | tonumber) as $bytes
| ($words[4] // "" | if test("^[0-9]") then tonumber else null end) as $receivers
| ($words[if $receivers then 5 else 3 end:]
   | map(split("=") | {(.[0]): (if .[1] then .[1] | tonumber else true end)}) | add) as $settings
| ($system | endswith("-local")) as $is_local
| ({system: ($system | rtrimstr("-python")),
    bytes: $bytes,
    (if $kind == "records" or $kind == "values" then "subscribers" else "members" end): $receivers,
    agents: (1 + ($receivers // 1)),
    mtu: (if $is_local then null else $mtu end),
    at_once: (if $kind == "64" then 64 else null end),
    asker: (if $system == "sluice-python" then "python" else null end),
    offloads: (if $is_local then null else $offloads end),
    link: (if $link == "tuned" then null else $link end)} + $settings
   | with_entries(select(.value))) as $params
| [inputs | split(" ") | (.[0] | tonumber) as $value
   | if length > 1 then {name: "\($kind)_\(.[2])", unit: .[1], value: $value}
     elif $bytes > 1e6 then {name: "there_and_back", unit: "ms", value: (1000 / $value)}
     elif $kind == "64" then {name: "requests", unit: "requests/s", value: $value}
     else {name: $kind, unit: "\($kind)/s", value: $value} end]
| group_by(.name)[]
| sort_by(.value)
| {name: "agent_\(first.name)", unit: first.unit, min: first.value, median: .[length / 2 | floor].value,
   max: last.value, runs: length, params: $params}
