# Runs build/tickets as the nodes of a cluster on this machine. Load it into bash: . ./nodes.sh
export KOMMANDER_NODES=127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103 # for kommanderctl

launch() { # launch NUMBER OPTION...: one process in the background
  mkdir -p trial
  build/tickets "${@:2}" >>trial/n$1.log 2>&1 &
  echo $! >trial/n$1.pid
}

start() { # start NUMBER...
  for n in "$@"; do
    launch $n --node-name=n$n --data-dir=trial/n$n \
      --initial-members=n1@127.0.0.1:7001,n2@127.0.0.1:7002,n3@127.0.0.1:7003 \
      --client-port=710$n --http-port=720$n
  done
}

ready() { # ready NUMBER...: waits for these nodes, or shows their logs
  for n in "$@"; do
    curl -sf --retry 60 --retry-delay 1 --retry-all-errors 127.0.0.1:720$n/readyz || tail trial/n$n.log
  done
}

signal() { # signal NAME NUMBER...: also waits for the end of the processes
  for n in "${@:2}"; do kill -s $1 $(cat trial/n$n.pid); done
  for n in "${@:2}"; do wait $(cat trial/n$n.pid); echo "n$n exited with status $?"; done
}
