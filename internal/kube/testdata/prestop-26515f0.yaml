# Delays a broker's SIGTERM until Ballast has drained it. Set broker.gracePeriod=150 in Pulsar's chart, then run:
#   kubectl patch statefulset pulsar-broker -n pulsar --patch-file deploy/kubernetes/broker-prestop.yaml
spec:
  template:
    spec:
      containers:
        - name: pulsar-broker # Pulsar's chart names the container after the StatefulSet
          env:
            - name: BALLAST_URL # Ballast's Service; for https, also set CURL_CA_BUNDLE
              value: http://ballast:8484
            - name: BALLAST_DRAIN_SECONDS # the longest wait; keep it 30 s or more below the grace period
              value: "120"
            - name: BALLAST_POD_UID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.uid
          lifecycle:
            preStop:
              exec:
                command:
                  - sh
                  - -c
                  - |
                    # 200: stop now. 202: still draining. Without either for 30 s, Ballast is down.
                    start=$(date +%s) answered=0
                    while waited=$(($(date +%s) - start)); left=$((BALLAST_DRAIN_SECONDS - waited))
                      [ "$left" -gt 0 ] && [ $((waited - answered)) -lt 30 ]
                    do
                      case $(curl -s -o /dev/null -w '%{http_code}' --noproxy '*' -m $((left < 3 ? left : 3)) \
                        "$BALLAST_URL/prestop/$BALLAST_POD_UID?waited=$waited") in
                        200) exit 0 ;;
                        202) answered=$waited ;;
                      esac
                      sleep 0.3
                    done
                    echo "Ballast at $BALLAST_URL did not confirm the drain within $waited s" >&2
                    exit 1 # Kubernetes records a FailedPreStopHook event and stops the broker
