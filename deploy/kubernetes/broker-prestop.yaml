# Delays a broker's SIGTERM until Ballast has drained it. Set broker.gracePeriod=150 in Pulsar's chart, then run:
#   kubectl patch statefulset pulsar-broker -n pulsar --patch-file deploy/kubernetes/broker-prestop.yaml
# Edit the defaults in the script, or set its variables in broker.extraEnvs. Do not patch variables into the container:
# helm upgrade deletes them. With hostNetwork, set BALLAST_POD_UID from the field metadata.uid.
spec:
  template:
    spec:
      containers:
        - name: pulsar-broker # Pulsar's chart names the container after the StatefulSet
          lifecycle:
            preStop:
              exec:
                command:
                  - sh
                  - -c
                  - |
                    url=${BALLAST_URL:-http://ballast:8484} # Ballast's Service; for https, also set CURL_CA_BUNDLE
                    limit=${BALLAST_DRAIN_SECONDS:-120} # keep it 30 s or more below the grace period
                    pod=${BALLAST_POD_UID:-${HOSTNAME:-$(uname -n)}}
                    # 200: stop now. 202: still draining. Without either for 30 s, Ballast is down.
                    start=$(date +%s) answered=0
                    while waited=$(($(date +%s) - start)); left=$((limit - waited))
                      [ "$left" -gt 0 ] && [ $((waited - answered)) -lt 30 ]
                    do
                      case $(curl -s -o /dev/null -w '%{http_code}' --noproxy '*' -m $((left < 3 ? left : 3)) \
                        "$url/prestop/$pod?waited=$waited") in
                        200) exit 0 ;;
                        202) answered=$waited ;;
                      esac
                      sleep 0.3
                    done
                    echo "Ballast at $url did not confirm the drain within $waited s" >&2
                    exit 1 # Kubernetes records a FailedPreStopHook event and stops the broker
