# shellcheck shell=bash
# Runs build/warehouse as three processes on this machine. Load it into bash: . ./nodes.sh
export KOMMANDER_NODES=127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103 # for kommanderctl

start() { # start NUMBER...: also waits until these nodes are ready
  mkdir -p trial
  for n in "$@"; do
    build/warehouse --port="730$n" --kommander.node-name="n$n" --kommander.data-dir="trial/n$n" \
      --kommander.initial-members=n1@127.0.0.1:7001,n2@127.0.0.1:7002,n3@127.0.0.1:7003 \
      --kommander.client-port="710$n" --kommander.http-port="720$n" >>"trial/n$n.log" 2>&1 &
    echo $! >"trial/n$n.pid"
  done
  for n in "$@"; do
    curl -sf -o /dev/null --retry 90 --retry-delay 1 --retry-all-errors "127.0.0.1:720$n/readyz" || tail "trial/n$n.log"
  done
}

signal() { # signal NAME NUMBER...: also waits for the end of the processes
  for n in "${@:2}"; do kill -s "$1" "$(cat "trial/n$n.pid")"; done
  for n in "${@:2}"; do wait "$(cat "trial/n$n.pid")"; echo "n$n exited with status $?"; done
}
