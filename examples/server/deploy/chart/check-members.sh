# Fails if going from $CURRENT to $REPLICAS pods of the StatefulSet $NAME would stop a member of the cluster.
command -v kommanderctl >/dev/null || { echo "The image has no kommanderctl. Set ctlImage to the server's image."; exit 1; }
if ! members=$(kommanderctl member list); then
  # Any other change must pass, because it may be the one that repairs the cluster.
  [ "$REPLICAS" -lt "${CURRENT:-0}" ] || exit 0
  echo "replicas=$REPLICAS stops pods, but no ready node can confirm their removal. Keep replicas=$CURRENT until one does."
  exit 1
fi
status=0
for number in $(echo "$members" | sed -n "s/^ *$NAME-\([0-9][0-9]*\) .*/\1/p"); do
  if [ "$number" -ge "$REPLICAS" ]; then
    echo "replicas=$REPLICAS has no pod for the member $NAME-$number. Raise it, or first run: kommanderctl member remove $NAME-$number"
    status=1
  fi
done
exit $status
