declare -A pid
mounts=()

replication() { timeout 180 "${current[@]}" "$@"; }

# start MACHINE PROGRAM OPTION...: returns when the node serves, or waits to be added.
start() {
    local machine=$1 seen
    local -n program=$2
    shift 2
    touch "$machine.log"
    seen=$(wc -l < "$machine.log")
    "${program[@]}" run --data-directory "$machine/data" "$@" >> "$machine.log" 2>&1 < /dev/null &
    pid[$machine]=$!
    echo $! > "$machine.pid"
    for _ in {1..900}; do
        tail -n "+$((seen + 1))" "$machine.log" | grep -qE '^\{"event":"(ready|waiting)"' && return
        running "$machine" || return
        sleep 0.1
    done
    echo "$machine did not start." >&2
    return 1
}

# running MACHINE...: fails if one has exited.
running() {
    local machine
    for machine; do
        kill -0 "${pid[$machine]}" 2> /dev/null && continue
        echo "$machine has exited: $(tail -n 1 "$machine.log")" >&2
        return 1
    done
}

# ready PORT: waits for a node's readiness probe.
ready() {
    local status
    for _ in {1..300}; do
        status=$({ printf 'GET /health/ready HTTP/1.0\r\n\r\n' >&3 && head -n 1 <&3; } 3<> "/dev/tcp/127.0.0.1/$1")
        [[ $status == *' 200 '* ]] && return
        sleep 0.2
    done
    echo "The node is not ready: $status" >&2
    return 1
}

# stop MACHINE: has the node's exit code.
stop() {
    local id=${pid[$1]}
    unset "pid[$1]"
    kill "$id" && wait "$id"
}

# crash MACHINE...
crash() {
    local machine ids=()
    for machine; do
        ids+=("${pid[$machine]}")
        unset "pid[$machine]"
    done
    kill -KILL "${ids[@]}" || return
    wait "${ids[@]}" 2> /dev/null
    return 0
}

# ends MACHINE: waits until the node exits by itself, and has its exit code.
ends() {
    local id=${pid[$1]}
    for _ in {1..600}; do
        kill -0 "$id" 2> /dev/null || break
        sleep 0.1
    done
    unset "pid[$1]"
    kill -KILL "$id" 2> /dev/null
    wait "$id"
}

# interrupt FILE MACHINES replication ARGUMENT...: kills the tool and the machines once one of them writes the file.
interrupt() {
    local file=$1 machines tool machine end=$((SECONDS + 90))
    read -ra machines <<< "$2"
    touch interrupt.began
    "${current[@]}" "${@:4}" &
    tool=$!
    while ((SECONDS < end)) && kill -0 "$tool" 2> /dev/null; do
        for machine in "${machines[@]}"; do
            [[ $machine/data/$file -nt interrupt.began ]] || continue
            crash "${machines[@]}"
            kill -KILL "$tool"
            wait "$tool" 2> /dev/null
            return 0
        done
    done
    kill -KILL "$tool" 2> /dev/null
    echo "No node wrote $file." >&2
    return 1
}

# cut_short SECONDS replication ARGUMENT...: kills the tool after that time, and then has the exit code 137.
cut_short() { timeout --foreground -s KILL "$1" "${current[@]}" "${@:3}"; }

# image MACHINE...: copies their data as of one moment, as a snapshot of their disks does.
image() {
    local machine ids=() code=0
    for machine; do ids+=("${pid[$machine]}"); done
    kill -STOP "${ids[@]}" || return

    # A thread that is in a system call stops only afterwards.
    for machine; do
        while grep -qE '^State:\s+[RSD]' "/proc/${pid[$machine]}/task/"*/status; do sleep 0.01; done
    done
    for machine; do
        rm -rf "$machine.image" && cp -a --sparse=always "$machine/data" "$machine.image" || code=1
    done
    kill -CONT "${ids[@]}"
    return "$code"
}

# revert MACHINE...: puts their images back.
revert() {
    local machine
    for machine; do
        rm -r "$machine/data" && mv "$machine.image" "$machine/data" || return
    done
}

reload() { kill -HUP "${pid[@]}"; }

# disk MACHINE: gives it a file system of its own. Needs root.
disk() {
    mkdir "$1" && truncate -s 4G "$1.ext4" && mkfs.ext4 -q -m 0 -E lazy_itable_init=1,lazy_journal_init=1 "$1.ext4" &&
        mount -o loop,noinit_itable "$1.ext4" "$1" && mounts+=("$1")
}

# fill MACHINE MIB: leaves that much free.
fill() { fallocate -l "$(($(df --output=avail -m "$1" | tail -n 1) - $2))MiB" "$1/filler"; }

# install_file FILE: replaces it atomically with the standard input.
install_file() { cat > "$1.new" && mv "$1.new" "$1"; }

finish() {
    ((${#pid[@]} == 0)) || kill -KILL "${pid[@]}" 2> /dev/null
    wait 2> /dev/null
    ((${#mounts[@]} == 0)) || umount "${mounts[@]}"
}
trap finish EXIT
trap exit PIPE
