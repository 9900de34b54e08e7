{{- $name := include "milena.name" . }}
{{- $domain := include "milena.domain" . }}
{{- $external := .Values.external | default dict }}
{{- $isNew := ternary .Values.newCluster .Release.IsInstall (kindIs "bool" .Values.newCluster) -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "milena.labels" . | nindent 4 }}
data:
  server.properties: |
    {{- include "milena.serverProperties" . | trim | nindent 4 }}

  client.properties: |
    {{- include "milena.clientProperties" . | trim | nindent 4 }}

  release: |
    # A change of this file alone restarts no node.
    nodes={{ int .Values.nodes }}
    controllers={{ include "milena.controllers" . }}
    is_new_cluster={{ $isNew }}

  start: |
    # Starts the node whose id is the number of this pod. `env` can override its listeners.
    set -eu
    source /etc/milena/release
    export KAFKA_NODE_ID=${POD_NAME##*-}

    host=$POD_NAME.{{ $domain }}
    roles=broker
    listeners=CLIENTS://:9092
    advertised=CLIENTS://$host:9092
    {{- if $external.type }}

    listeners+=,EXTERNAL://:9094
    {{- if $external.host }}
    external_host={{ $external.host | replace "{id}" "${KAFKA_NODE_ID}" }}
    {{- else }}
    external_host=$HOST_IP
    if [[ $HOST_IP == *:* ]]; then
      external_host=[$HOST_IP]
    fi
    {{- end }}
    {{- if eq $external.type "NodePort" }}
    advertised+=,EXTERNAL://$external_host:$(( {{ include "milena.firstNodePort" . }} + KAFKA_NODE_ID ))
    {{- else }}
    advertised+=,EXTERNAL://$external_host:9094
    {{- end }}
    {{- end }}

    advertised=${KAFKA_ADVERTISED_LISTENERS:-$advertised}
    if (( KAFKA_NODE_ID < controllers )); then
      roles+=,controller
      listeners+=,CONTROLLER://:9093
      if [[ ${KAFKA_LISTENERS:-$listeners} == *CONTROLLER://* && $advertised != *CONTROLLER://* ]]; then
        advertised+=,CONTROLLER://$host:9093
      fi
    fi

    export KAFKA_PROCESS_ROLES=$roles
    export KAFKA_LISTENERS=${KAFKA_LISTENERS:-$listeners}
    export KAFKA_ADVERTISED_LISTENERS=$advertised
    {{- if .Values.rackLabel }}

    if [[ -z ${KAFKA_BROKER_RACK:-} ]]; then
      echo "this pod has no label {{ .Values.rackLabel }}: rackLabel needs it on the machine, and Kubernetes 1.35" >&2
      exit 1
    fi
    {{- end }}

    # Pod 0 may also have lost its volume. So even in a new release it founds the quorum only after
    # all other controllers have answered that they know none.
    if (( KAFKA_NODE_ID > 0 )); then
      if_empty=join
    elif $is_new_cluster; then
      if_empty=found
    else
      if_empty=wait
      echo "With an empty volume, this pod waits for its cluster. The value newCluster=true lets it found one."
    fi

    # An upgrade changes the mounted files before it restarts this node, so probes get a copy.
    copy=${TMPDIR:-/tmp}/$POD_NAME
    cat /etc/milena/server.properties >"$copy.properties"
    declare -p KAFKA_NODE_ID KAFKA_PROCESS_ROLES KAFKA_LISTENERS KAFKA_ADVERTISED_LISTENERS >"$copy.env"

    exec milena serve --config /etc/milena/server.properties --if-empty $if_empty

  probe: |
    set -eu
    copy=${TMPDIR:-/tmp}/$POD_NAME
    source "$copy.env"
    exec milena probe "$1" --config "$copy.properties"

  wait-for-others: |
    # Delays the stop of this node while the cluster needs it and waiting can change that.
    ask() {
      if [[ -e ${TMPDIR:-/tmp}/$POD_NAME.env ]]; then
        bash /etc/milena/probe safe-to-stop 2>&1
      else
        # A pod of a release with fixed voters gets this file too, and has no `milena probe`.
        exec 3<>/dev/tcp/127.0.0.1/9404 &&
          printf 'GET /safe-to-stop HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n' >&3 &&
          cat <&3
      fi
    }

    while (( SECONDS < {{ int .Values.catchUpSeconds }} )) && [[ $(ask) == *"until other nodes have caught up"* ]]; do
      sleep 1
    done
