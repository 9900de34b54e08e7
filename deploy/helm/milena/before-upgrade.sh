# Prepares the running cluster for NEXT_NODES and NEXT_CONTROLLERS. Kubernetes deletes all surplus
# pods at once, so their partitions and votes must be gone before. An upgrade that keeps both numbers
# asks the cluster nothing, and so can repair one that is down.
set -euo pipefail

MILENA_COMMAND_CONFIG=$(mktemp)
export MILENA_COMMAND_CONFIG
echo "$CLIENT_PROPERTIES" >"$MILENA_COMMAND_CONFIG"

refuse() {
  echo "The upgrade is refused: $1" >&2
  exit 1
}

# Runs `milena cluster $2…`, again if an election gets in its way. The error $1 means that it is done.
change() {
  local answer
  for _ in 1 2 3 4 5; do
    if answer=$(milena cluster "${@:2}" 2>&1) || [[ -n $1 && $answer == *"$1"* ]]; then
      echo "$answer"
      return 0
    fi
    sleep 2
  done
  echo "$answer" >&2
  return 1
}

# The mounted files are still those of the earlier release.
if [[ -e /etc/milena/release ]]; then
  source /etc/milena/release
elif [[ -e /etc/milena/server.properties ]]; then
  change "" upgrade-quorum ||
    refuse "this release has fixed voters. To convert them, all must run, and clientSettings must have any login."

  # Such a release has not recorded its size.
  last=$(milena cluster status --json | grep -o '"node":[0-9]*' | cut -d: -f2 | sort -n | tail -n 1)
  nodes=$(( last + 1 ))
  controllers=$nodes
else
  exit 0
fi

for (( id = nodes - 1; id >= NEXT_NODES; id-- )); do
  if ! change "there is no broker" drain "$id" --wait; then
    for (( drained = id; drained < nodes; drained++ )); do
      milena cluster alter --broker "$drained" --unset cordoned.log.dirs || true
    done
    refuse "the partitions of node $id cannot move to the remaining nodes."
  fi
done

for (( id = controllers - 1; id >= NEXT_CONTROLLERS; id-- )); do
  change "is not a voter" remove "$id" || refuse "node $id cannot leave the voters."
done

# A node that returns may still have the cordon of its drain. For a new node this fails.
for (( id = nodes; id < NEXT_NODES; id++ )); do
  milena cluster forget "$id" || true
done
