# Restores this pod's share of a backup, unless it has data or its cluster already runs. Runs before each start of a pod.
data=/var/lib/kommander
if [ -e $data/restoring ]; then # kommanderctl has left it, and no node starts while it exists
  echo "Removing an interrupted restore."
  rm -rf $data/log $data/store $data/kommander-backup-*
  rm $data/restoring
fi
if [ -n "$(ls -A $data/log 2>/dev/null)" ]; then
  echo "This volume has data, so nothing is restored."
  exit 0
fi
if kommanderctl member list >/dev/null 2>&1; then
  echo "The cluster runs, so this pod joins it instead."
  exit 0
fi

restore() {
  kommanderctl backup restore "$1" --node-name "$POD" --initial-members "$MEMBERS" --data-dir $data ${UNTIL:+--until "$UNTIL"}
}
if [ -n "$COMMAND" ]; then
  bash -euo pipefail -c "$COMMAND" | restore -
else
  restore "$DIRECTORY"
fi
