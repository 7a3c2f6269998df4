# usage: awk -v now=SECONDS -v cores=COUNT -f estimate.awk COSTS EVENTS
# Prints one line on the build's progress. An event is `built CRATE SECONDS` or `cached CRATE SECONDS`.

FILENAME == ARGV[1] {
    if ($1 == "*") {
        other_cost = $2 / $3
        others_left = $3
    } else if (NF == 2) {
        waiting[$1] = $2
    }
    next
}

{
    cost = other_cost
    if ($2 in waiting) {
        cost = waiting[$2]
        delete waiting[$2]
    } else if (others_left > 0) {
        others_left--
    }
    if ($1 == "built") {
        done += cost
        built_at = $3
    }
}

END {
    if (!done || !built_at) {
        print "progress: compiling; the first finished crates will give an estimate"
        exit
    }
    left = others_left * other_cost
    for (name in waiting) {
        left += waiting[name]
        if (waiting[name] > dearest) dearest = waiting[name]
    }
    # One crate takes one core, so further cores do not help with the last crates.
    if (left < dearest * cores) left = dearest * cores
    seconds = left * built_at / done - (now - built_at)
    if (seconds < 0) seconds = 0
    percent = 100 * now / (now + seconds)
    if (percent > 99) percent = 99
    minutes = int(seconds / 60 + 0.5)
    printf "progress: %d%% of the build, %s left\n", percent, (minutes > 1 ? "about " minutes " minutes" : "about a minute")
}
