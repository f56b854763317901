#!/bin/sh
# Replaces the outdated pods of the StatefulSet quorate, each only while all other pods are ready.
# Arguments go to kubectl, as in: roll.sh --namespace prod. It is safe to interrupt and to run again.
set -eu

set_fields='{.metadata.generation} {.status.observedGeneration} {.spec.replicas} {.status.updateRevision}'
pod_fields='{range .items[*]}{.metadata.name},{.metadata.labels.controller-revision-hash},{.status.conditions[?(@.type=="Ready")].status},{.metadata.deletionTimestamp}{"\n"}{end}'
said=

while :; do
  state=$(kubectl "$@" get statefulset quorate --output "jsonpath=$set_fields")
  pods=$(kubectl "$@" get pods --selector app=quorate --output "jsonpath=$pod_fields")
  step=$(echo "$pods" | awk -F, -v state="$state" '
    BEGIN { split(state, set, " "); replicas = set[3]; revision = set[4] }
    $1 !~ /^quorate-[0-9]+$/ || $4 != "" { next }
    $3 == "True" { ready++; if ($2 != revision) outdated = $1; next }
    $2 != revision { broken = $1 }
    END {
      if (set[1] != set[2]) print "waiting until Kubernetes has seen the change"
      else if (ready == replicas) print (outdated == "" ? "all pods are up to date" : "replacing " outdated)
      else if (ready == replicas - 1 && broken != "") print "replacing " broken
      else print "waiting: " ready + 0 " of " replicas " pods are ready"
    }')
  [ "$step" = "$said" ] || echo "$step"
  said=$step
  case $step in
    all*) exit ;;
    replacing*) kubectl "$@" delete pod "${step#replacing }" >/dev/null ;;
    *) sleep 1 ;;
  esac
done
