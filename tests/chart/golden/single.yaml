---
# Source: postino/templates/objects.yaml
# _configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: mail-store-933bf3c3ee
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: settings
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
    argocd.argoproj.io/compare-options: IgnoreExtraneous
    postino/reserve-percent: "1"
    postino/tracking-percent: "10"
data:
  store.toml: |
    data = "/var/lib/postino/postino-data"
    hostname = "mail.example.org"
  
    [access.rates]
    exempt = []
  
    [auth]
    concurrency = 8
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = true
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.spam]
    allow_networks = []
  
    [listen]
    http = "[::]:2080"
  
    [net]
    drain = "20s"
  
    [public]
    account = "mail.example.org"
    imap = "mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    submission = "mail.example.org"
  
    [public.ports]
    account = 8443
    imap = 143
    imaps = 993
    managesieve = 0
    pop3 = 0
    pop3s = 0
    smtp = 25
    submission = 0
    submissions = 465
    web = 0
  
    [routing_client]
    endpoints = ["http://mail-routing.post.svc.cluster.local:2090"]
  
    [store]
    join = ["http://mail-store-0.mail-store.post.svc.cluster.local:2090"]
    join_unlisted = true
    shards = 16
  
    [store.database]
    block_cache = "128 MiB"
    write_buffer = "64 MiB"
  
    [store.tracking]
    refusals_size = "3640 KiB"
    size = "29120 KiB"
  
    [store_client]
    endpoints = ["http://mail-store-0.mail-store.post.svc.cluster.local:2090"]
  
    [telemetry]
    format = "json"
    log = "info,openraft=error"
    sampling = 1

---
# Source: postino/templates/objects.yaml
# _configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: mail-routing-2d2ffb561d
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: settings
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
    argocd.argoproj.io/compare-options: IgnoreExtraneous
data:
  routing.toml: |
    data = "/var/lib/postino/postino-data"
    hostname = "mail.example.org"
  
    [access.rates]
    exempt = []
  
    [auth]
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = true
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.spam]
    allow_networks = []
  
    [listen]
    http = "[::]:2080"
  
    [net]
    drain = "20s"
  
    [public]
    account = "mail.example.org"
    imap = "mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    submission = "mail.example.org"
  
    [public.ports]
    account = 8443
    imap = 143
    imaps = 993
    managesieve = 0
    pop3 = 0
    pop3s = 0
    smtp = 25
    submission = 0
    submissions = 465
    web = 0
  
    [routing]
    cached_domains = 100000
  
    [store_client]
    endpoints = ["http://mail-store-0.mail-store.post.svc.cluster.local:2090"]
  
    [telemetry]
    format = "json"
    log = "info,openraft=error"
    sampling = 1

---
# Source: postino/templates/objects.yaml
# _configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: mail-queue-aa15393b82
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: settings
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
    argocd.argoproj.io/compare-options: IgnoreExtraneous
data:
  queue.toml: |
    data = "/var/lib/postino/postino-data"
    hostname = "mail.example.org"
  
    [access.rates]
    exempt = []
  
    [auth]
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = true
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.spam]
    allow_networks = []
  
    [listen]
    http = "[::]:2080"
  
    [net]
    drain = "20s"
  
    [public]
    account = "mail.example.org"
    imap = "mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    submission = "mail.example.org"
  
    [public.ports]
    account = 8443
    imap = 143
    imaps = 993
    managesieve = 0
    pop3 = 0
    pop3s = 0
    smtp = 25
    submission = 0
    submissions = 465
    web = 0
  
    [queue]
    local_memory = "8 MiB"
    waiting_messages = 20000
  
    [routing_client]
    endpoints = ["http://mail-routing.post.svc.cluster.local:2090"]
  
    [store_client]
    endpoints = ["http://mail-store-0.mail-store.post.svc.cluster.local:2090"]
  
    [telemetry]
    format = "json"
    log = "info,openraft=error"
    sampling = 1

---
# Source: postino/templates/objects.yaml
# _configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: mail-ingress-f280c1f720
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: settings
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
    argocd.argoproj.io/compare-options: IgnoreExtraneous
data:
  ingress.toml: |
    data = "/var/lib/postino/postino-data"
    hostname = "mail.example.org"
  
    [access.rates]
    exempt = []
  
    [auth]
    concurrency = 8
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = true
  
    [ingress]
    message_memory = "256 MiB"
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.spam]
    allow_networks = []
  
    [listen]
    admin = "off"
    http = "[::]:2080"
    smtp = "[::]:2525"
    submission = "[::]:2587"
    submissions = "[::]:2465"
  
    [net]
    drain = "20s"
  
    [public]
    account = "mail.example.org"
    imap = "mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    submission = "mail.example.org"
  
    [public.ports]
    account = 8443
    imap = 143
    imaps = 993
    managesieve = 0
    pop3 = 0
    pop3s = 0
    smtp = 25
    submission = 0
    submissions = 465
    web = 0
  
    [routing_client]
    endpoints = ["http://mail-routing.post.svc.cluster.local:2090"]
  
    [store_client]
    endpoints = ["http://mail-store-0.mail-store.post.svc.cluster.local:2090"]
  
    [telemetry]
    format = "json"
    log = "info,openraft=error"
    sampling = 1
  
    [tls]
    certificate = "/etc/postino/tls/tls.crt"
    key = "/etc/postino/tls/tls.key"

---
# Source: postino/templates/objects.yaml
# _configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: mail-access-1737a3cb5d
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: settings
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
    argocd.argoproj.io/compare-options: IgnoreExtraneous
data:
  access.toml: |
    data = "/var/lib/postino/postino-data"
    hostname = "mail.example.org"
  
    [access]
    message_memory = "192 MiB"
  
    [access.imap]
    cache = "256 MiB"
  
    [access.rates]
    exempt = []
  
    [auth]
    concurrency = 8
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = true
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.spam]
    allow_networks = []
  
    [listen]
    account = "[::]:2443"
    admin = "off"
    http = "[::]:2080"
    imap = "[::]:2143"
    imaps = "[::]:2993"
    pop3 = "[::]:2110"
    pop3s = "[::]:2995"
  
    [net]
    drain = "20s"
  
    [public]
    account = "mail.example.org"
    imap = "mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    submission = "mail.example.org"
  
    [public.ports]
    account = 8443
    imap = 143
    imaps = 993
    managesieve = 0
    pop3 = 0
    pop3s = 0
    smtp = 25
    submission = 0
    submissions = 465
    web = 0
  
    [routing_client]
    endpoints = ["http://mail-routing.post.svc.cluster.local:2090"]
  
    [store_client]
    endpoints = ["http://mail-store-0.mail-store.post.svc.cluster.local:2090"]
  
    [telemetry]
    format = "json"
    log = "info,openraft=error"
    sampling = 1
  
    [tls]
    certificate = "/etc/postino/tls/tls.crt"
    key = "/etc/postino/tls/tls.key"

---
# Source: postino/templates/objects.yaml
# _configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: mail-config
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: config
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
  annotations:
    # What an upgrade is checked against.
    postino/shards: "16"
    postino/store-replicas: "1"
    postino/tracking-percent: "10"
    postino/reserve-percent: "1"
    postino/grpc: insecure

---
# Source: postino/templates/objects.yaml
# _configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: mail-scripts
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: config
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
data:
  cluster-init.sh: |
    #!/usr/bin/env bash
    # Makes one cluster of the store pods, or takes those in that are missing. Safe to repeat.
    #
    # STORES   the stores' gRPC endpoints, separated by spaces; the first one may found the cluster
    # SHARDS   mail shards of a new cluster
    # FOUND    yes: a new cluster may be made. Anything else: only an existing one is joined.
    # MARK, KEPT_MARK  the records of an earlier cluster, if they exist. Each ends with what that one was restored from.
    # RECORDS  the names of their ConfigMaps
    # NOT_RESTORED  the backup or time that the values name although FOUND is not yes
    # RESTORE  the backup in $BACKUPS [/backups] that a new cluster begins with; it has its own number of shards
    # RESTORE_AT  instead: a time or "latest", to which a new cluster is restored from the log archive $ARCHIVE
    # UNENCRYPTED  yes: an encrypted archive is restored to stores without a key
    # SKIP_DAMAGED  yes: the restore goes on without damaged files and missing objects
    # KEY_FILES  the master keys of that backup, separated by spaces; the current one is first
    #
    # A cluster is never made beside an existing one: if any store belongs to a cluster already, the
    # others join that one, each as a new node; so does a first store that has lost its disk.
    set -euo pipefail
    # As process 1 it would ignore the signal, and a deleted Job could still found a cluster.
    trap 'exit 143' TERM
    read -r -a stores <<<"${STORES:?}"
    
    say() { echo "cluster-init: $*" >&2; }
    status() { postino cluster status --json --endpoint "$1"; }
    # The cluster that a node belongs to, by its own status; nothing if it belongs to none.
    cluster_of() { awk '/"identity": \{/ { own = 1 } own && $1 == "\"cluster\":" { gsub(/[",]/, "", $2); print $2; exit }'; }
    
    # Until every store answers. The Job's deadline ends this.
    declare -A cluster=()
    for store in "${stores[@]}"; do
        until answer=$(status "$store"); do
            say "waiting for $store"
            sleep 2
        done
        cluster[$store]=$(cluster_of <<<"$answer")
    done
    
    existing= member=
    for store in "${stores[@]}"; do
        [ -n "${cluster[$store]}" ] || continue
        if [ -n "$existing" ] && [ "$existing" != "${cluster[$store]}" ]; then
            say "the stores belong to different clusters: $existing and ${cluster[$store]} ($store)"
            exit 1
        fi
        existing=${cluster[$store]} member=$store
    done
    
    wanted=${RESTORE_AT:-${RESTORE:-${NOT_RESTORED:-}}}
    if [ -n "$wanted" ] && [[ -n $existing || ${FOUND:-} != yes ]]; then
        say "$wanted is not restored by this run: only a new cluster is restored${existing:+, and the stores belong to cluster $existing}"
    fi
    
    if [ -z "$existing" ]; then
        if [ "${FOUND:-}" != yes ]; then
            say "no store belongs to a cluster, and this is not a first install: have the volumes been lost?"
            say "to create or restore a cluster, uninstall the release and install it again"
            exit 1
        fi
        for mark in "${MARK:-}" "${KEPT_MARK:-}"; do
            # "latest" is no fixed state: it has what the lost cluster has archived.
            if [[ -n $mark && ${RESTORE_AT:-} != latest && ( -z $wanted || $mark == "founded $wanted" ) ]]; then
                say "no store belongs to a cluster, but this release has had one${wanted:+, restored from $wanted}: have the volumes been lost?"
                say "restore the newest backup with cluster.restore or cluster.restoreAt"
                say "to go on with the present values instead, run: kubectl delete configmap --ignore-not-found ${RECORDS:-}"
                exit 1
            fi
        done
        keys=() flag=--key-file
        for file in ${KEY_FILES:-}; do
            keys+=("$flag" "$file")
            flag=--previous-key-file
        done
        [ "${UNENCRYPTED:-no}" != yes ] || keys+=(--unencrypted)
        if [ -n "${RESTORE_AT:-}" ]; then
            # It also exits with 1 if it has restored the cluster and lists losses.
            postino restore "${ARCHIVE:?}" --at "$RESTORE_AT" "${keys[@]}" --endpoint "${stores[@]}" || [ -n "$(status "${stores[0]}" | cluster_of)" ]
            exit
        fi
        if [ -n "${RESTORE:-}" ]; then
            restore=(restore "${BACKUPS:-/backups}/$RESTORE" "${keys[@]}")
            [ "${SKIP_DAMAGED:-no}" = yes ] || exec postino "${restore[@]}" --endpoint "${stores[@]}"
            # It also exits with 1 if it has restored the rest.
            postino "${restore[@]}" --skip-damaged --endpoint "${stores[@]}" || [ -n "$(status "${stores[0]}" | cluster_of)" ]
            exit
        fi
        exec postino cluster init --shards "${SHARDS:?}" --endpoint "${stores[@]}"
    fi
    
    # Any member takes the others in, each as a new node.
    for store in "${stores[@]}"; do
        [ -n "${cluster[$store]}" ] || postino cluster join --endpoint "$store" "$member"
    done
    
  backup.sh: |
    #!/usr/bin/env bash
    # Takes or resumes the next backup of the running cluster, and prunes old ones. Only postino may delete a backup:
    # it releases the backup's pin on the bodies in object storage.
    #
    # STORES       the stores' gRPC endpoints, separated by spaces; any of them will do
    # INCREMENTS   the number of incremental backups after each full one
    # KEEP_COUNT   this many of the newest backups are kept
    # KEEP_DAYS    and all that are at most this many days old
    # VERIFY       yes: the new backup is read back
    # WITH_OBJECTS yes: the bodies in object storage are copied into the backup
    # BACKUPS      a directory or s3://BUCKET/PREFIX [/backups]
    # KEY_FILES    the master keys, separated by spaces; the current one is first
    # PATIENCE     seconds for a member of the cluster to answer [60]
    #
    # With RESTORE (a backup's name) and ACCOUNT, it restores that account instead; with MAILBOX, only that mailbox.
    # With UNENCRYPTED=yes, it restores from an encrypted backup to stores without a key.
    set -euo pipefail
    root=${BACKUPS:-/backups}
    
    say() { echo "backup: $*" >&2; }
    
    keys=() flag=--key-file
    for file in ${KEY_FILES:-}; do
        keys+=("$flag" "$file")
        flag=--previous-key-file
    done
    
    # shellcheck source=charts/postino/files/member.sh
    # shellcheck shell=bash
    # Sets "member" to the first of STORES that belongs to a cluster, or to nothing. A standby is no member.
    # Also sets "answer" to the last answer, and "silent" to the error of a store that did not answer.
    #
    # Without a member, it retries for up to PATIENCE seconds:
    #   --wait-for-answers  until all stores answer: a network policy may reject a new pod at first
    #   --wait-for-cluster  also after that
    find_member() {
        local store
        while :; do
            member='' silent=''
            for store in ${STORES:?}; do
                if ! answer=$(postino cluster status --json --endpoint "$store" 2>&1); then
                    silent="$store does not answer: $answer"
                elif [[ $answer == *'"cluster": "'[!\"]* ]]; then
                    # shellcheck disable=SC2034 # The caller reads it.
                    member=$store
                    return 0
                fi
            done
            [ -n "$silent" ] || [ "$1" = --wait-for-cluster ] || return 0
            [ $SECONDS -lt "${PATIENCE:-60}" ] || return 0
            sleep 1
        done
    }
    find_member --wait-for-answers
    [ -n "$member" ] || { say "no member of a cluster answers${silent:+; $silent}"; exit 1; }
    
    if [ -n "${RESTORE:-}${ACCOUNT:-}${MAILBOX:-}" ]; then
        [ "${UNENCRYPTED:-no}" != yes ] || keys+=(--unencrypted)
        exec postino restore "$root/${RESTORE:?must name a backup}" "--account=${ACCOUNT:?must name an account}" \
            ${MAILBOX:+"--mailbox=$MAILBOX"} "${keys[@]}" --endpoint "$member"
    fi
    
    keep=(--keep "$KEEP_COUNT")
    [ "$KEEP_DAYS" -eq 0 ] || keep+=(--keep-for "${KEEP_DAYS}d")
    series=(--series --full-every "$((INCREMENTS + 1))")
    [ "$VERIFY" = yes ] || series+=(--no-verify)
    [ "${WITH_OBJECTS:-no}" != yes ] || series+=(--with-objects)
    
    # Pruning first lets a lower backup.keep free a full volume.
    postino backup prune "$root" "${keep[@]}" --endpoint "$member" || say "pruning failed; the backup is taken anyway"
    if ! postino backup create "$root" "${series[@]}" "${keep[@]}" "${keys[@]}" --endpoint "$member"; then
        say "the run failed, and the next one resumes it. If the volume is full, expand it or lower backup.keep"
        exit 1
    fi
    postino backup list "$root" || say "the backup is good, but the list of backups could not be read"
    
  check.sh: |
    #!/usr/bin/env bash
    # What `helm test` runs: every store belongs to the cluster and knows all leaders, and every
    # protocol greets through its Service. On a standby: every store follows the archive.
    #
    # STORES   the stores' gRPC endpoints, separated by spaces
    # PATIENCE seconds for the stores to become healthy, and for the Services to accept a connection [60]
    # GREETS   NAME=HOST:PORT=GREETING, separated by spaces; "_" stands for a space
    #
    # Where pods are among the networks whose connections start with a PROXY header, they are not greeted without one.
    set -uo pipefail
    failed=0
    no() { echo "FAILED: $*"; failed=1; }
    
    # look STORE: sets "wrong" to what is wrong with it; to nothing, if it is well.
    cluster='' standby=
    look() {
        local answer id
        wrong=
        if ! answer=$(postino cluster status --json --endpoint "$1" 2>&1); then
            wrong="does not answer: $answer"
            return
        fi
        id=$(awk '$1 == "\"cluster\":" { gsub(/[",]/, "", $2); print $2 }' <<<"$answer")
        if grep -q '^  "standby": {' <<<"$answer"; then
            standby=yes
            grep -q '"phase": "following"' <<<"$answer" || wrong="does not follow the archive yet"
        elif [ -z "$id" ]; then
            wrong="belongs to no cluster"
        elif [ "${cluster:=$id}" != "$id" ]; then
            wrong="belongs to a different cluster than the previous stores"
        elif grep -q '"leader": null' <<<"$answer"; then
            wrong="has a shard without a leader"
        elif grep '"halted":' <<<"$answer" | grep -qv '""'; then
            wrong="has a halted replica"
        fi
    }
    
    for store in ${STORES:?}; do
        look "$store"
        while [ -n "$wrong" ] && [ $SECONDS -lt "${PATIENCE:-60}" ]; do
            sleep 1
            look "$store"
        done
        if [ -n "$wrong" ]; then no "$store $wrong"; else echo "ok: $store"; fi
    done
    
    # greeting HOST PORT [HEADER]: sets "line" to the first line that a server sends.
    greeting() {
        line=
        # Each node's network policy admits a new pod at its own time.
        until { exec 3<>"/dev/tcp/$1/$2"; } 2>/dev/null; do
            [ $SECONDS -lt "${PATIENCE:-60}" ] || return 0
            sleep 1
        done
        [ -z "${3:-}" ] || printf '%s\r\n' "$3" >&3
        read -r -t 10 line <&3 || true
        exec 3>&-
    }
    
    # A standby serves no clients.
    [ -z "$standby" ] || exit $failed
    for entry in ${GREETS:-}; do
        IFS='=' read -r name address wanted <<<"$entry"
        wanted=${wanted//_/ }
        greeting "${address%:*}" "${address##*:}"
        [ -n "$line" ] || greeting "${address%:*}" "${address##*:}" "PROXY UNKNOWN"
        case $line in
            "$wanted"*) echo "ok: $name at $address: $line" ;;
            *) no "$name at $address says \"$line\", not \"$wanted\"" ;;
        esac
    done
    exit $failed

---
# Source: postino/templates/objects.yaml
# _store.yaml
# Names of the single store pods. They must find each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: mail-store
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: store
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: store
  ports:
    - {name: grpc, port: 2090, targetPort: grpc}

---
# Source: postino/templates/objects.yaml
# _store.yaml
# The store pods that are ready and not terminating. The preStop hook and the readiness probe look this name up.
apiVersion: v1
kind: Service
metadata:
  name: mail-store-ready
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: store
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  clusterIP: None
  selector:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: store
  ports:
    - {name: grpc, port: 2090, targetPort: grpc}

---
# Source: postino/templates/objects.yaml
# _tiers.yaml
# Each client's connection goes to one routing pod, chosen when it is made; it makes a new one every minute.
apiVersion: v1
kind: Service
metadata:
  name: mail-routing
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: routing
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
spec:
  selector:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: routing
  ports:
    - {name: grpc, port: 2090, targetPort: grpc}

---
# Source: postino/templates/objects.yaml
# _services.yaml
apiVersion: v1
kind: Service
metadata:
  name: mail-account
  namespace: post
  labels:
    app.kubernetes.io/component: access
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: access
  ports:
    - name: account
      port: 8443
      targetPort: account

---
# Source: postino/templates/objects.yaml
# _services.yaml
apiVersion: v1
kind: Service
metadata:
  name: mail-imap
  namespace: post
  labels:
    app.kubernetes.io/component: access
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: access
  ports:
    - name: imap
      port: 143
      targetPort: imap
    - name: imaps
      port: 993
      targetPort: imaps

---
# Source: postino/templates/objects.yaml
# _services.yaml
apiVersion: v1
kind: Service
metadata:
  name: mail-smtp
  namespace: post
  labels:
    app.kubernetes.io/component: ingress
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: ingress
  ports:
    - name: smtp
      port: 25
      targetPort: smtp

---
# Source: postino/templates/objects.yaml
# _services.yaml
apiVersion: v1
kind: Service
metadata:
  name: mail-submission
  namespace: post
  labels:
    app.kubernetes.io/component: ingress
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: ingress
  ports:
    - name: submissions
      port: 465
      targetPort: submissions

---
# Source: postino/templates/objects.yaml
# _tiers.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: mail-routing
  namespace: post
  labels:
    app.kubernetes.io/component: routing
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
spec:
  replicas: 1
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels:
      app.kubernetes.io/name: postino
      app.kubernetes.io/instance: mail
      app.kubernetes.io/component: routing
  template:
    metadata:
      labels:
        app.kubernetes.io/component: routing
        app.kubernetes.io/instance: mail
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: postino
        app.kubernetes.io/part-of: postino
        app.kubernetes.io/version: 0.7.0
      annotations:
        checksum/config: 0ba88353849c400a09ce1a40fe3d3a28da53fe4dc48ab467c140115ef45cefa2
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: data
    spec:
      serviceAccountName: default
      automountServiceAccountToken: false
      # Nothing is configured by the variables that Kubernetes would make of the services.
      enableServiceLinks: false
      dnsConfig:
        options:
          - {name: ndots, value: "3"}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # What comes in is drained first, then gRPC and the rest; each may take the drain time.
      terminationGracePeriodSeconds: 55
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: postino
                    app.kubernetes.io/instance: mail
                    app.kubernetes.io/component: routing
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: postino
              app.kubernetes.io/instance: mail
              app.kubernetes.io/component: routing
      containers:
        - name: postino
          image: "localhost/postino:0.7.0"
          imagePullPolicy: IfNotPresent
          args: [serve, --roles, routing, --config, /etc/postino/postino.toml]
          # So that `kubectl exec POD -- postino …` finds the data directory by itself.
          workingDir: /var/lib/postino
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          env:
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: POSTINO__LISTEN__ADMIN
              value: "[$(POD_IP)]:2090"
            - {name: TRACE_POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: TRACE_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: TRACE_NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - name: OTEL_RESOURCE_ATTRIBUTES
              value: k8s.pod.name=$(TRACE_POD),k8s.namespace.name=$(TRACE_NAMESPACE),k8s.node.name=$(TRACE_NODE)
          ports:
            - {name: http, containerPort: 2080}
            - {name: grpc, containerPort: 2090}
          # The process listens at once and answers when all its roles have started. (These probes take no names
          # of ports.)
          startupProbe:
            grpc: {port: 2080, service: startup}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 12
          # Alive is who answers, whether or not the store has a majority: a restart would not help.
          livenessProbe:
            grpc: {port: 2080, service: live}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Ready is a store that knows leaders of all shards, and any other that has reached the store.
          readinessProbe:
            grpc: {port: 2080, service: ready}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          resources:
            limits:
              memory: 512Mi
            requests:
              cpu: 100m
              memory: 128Mi
          volumeMounts:
            - name: config
              mountPath: /etc/postino/postino.toml
              subPath: postino.toml
              readOnly: true
            - name: data
              mountPath: /var/lib/postino/postino-data
      volumes:
        - name: config
          configMap:
            name: mail-routing-2d2ffb561d
            items:
              - {key: routing.toml, path: postino.toml}
        # The addresses of the listeners, and the certificate if the pod makes its own: no state.
        - name: data
          emptyDir:
            sizeLimit: 16Mi

---
# Source: postino/templates/objects.yaml
# _tiers.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: mail-queue
  namespace: post
  labels:
    app.kubernetes.io/component: queue
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
spec:
  replicas: 1
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels:
      app.kubernetes.io/name: postino
      app.kubernetes.io/instance: mail
      app.kubernetes.io/component: queue
  template:
    metadata:
      labels:
        app.kubernetes.io/component: queue
        app.kubernetes.io/instance: mail
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: postino
        app.kubernetes.io/part-of: postino
        app.kubernetes.io/version: 0.7.0
      annotations:
        checksum/config: dc2f460a59ac5638bbaf824ca49d655759c58854ed4b65b31e879aca899d8bfc
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: data
    spec:
      serviceAccountName: default
      automountServiceAccountToken: false
      # Nothing is configured by the variables that Kubernetes would make of the services.
      enableServiceLinks: false
      dnsConfig:
        options:
          - {name: ndots, value: "3"}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # What comes in is drained first, then gRPC and the rest; each may take the drain time.
      terminationGracePeriodSeconds: 55
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: postino
                    app.kubernetes.io/instance: mail
                    app.kubernetes.io/component: queue
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: postino
              app.kubernetes.io/instance: mail
              app.kubernetes.io/component: queue
      containers:
        - name: postino
          image: "localhost/postino:0.7.0"
          imagePullPolicy: IfNotPresent
          args: [serve, --roles, queue, --config, /etc/postino/postino.toml]
          # So that `kubectl exec POD -- postino …` finds the data directory by itself.
          workingDir: /var/lib/postino
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          env:
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: POSTINO__LISTEN__ADMIN
              value: "[$(POD_IP)]:2090"
            - {name: TRACE_POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: TRACE_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: TRACE_NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - name: OTEL_RESOURCE_ATTRIBUTES
              value: k8s.pod.name=$(TRACE_POD),k8s.namespace.name=$(TRACE_NAMESPACE),k8s.node.name=$(TRACE_NODE)
          ports:
            - {name: http, containerPort: 2080}
            - {name: grpc, containerPort: 2090}
          # The process listens at once and answers when all its roles have started. (These probes take no names
          # of ports.)
          startupProbe:
            grpc: {port: 2080, service: startup}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 12
          # Alive is who answers, whether or not the store has a majority: a restart would not help.
          livenessProbe:
            grpc: {port: 2080, service: live}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Ready is a store that knows leaders of all shards, and any other that has reached the store.
          readinessProbe:
            grpc: {port: 2080, service: ready}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 200m
              memory: 256Mi
          volumeMounts:
            - name: config
              mountPath: /etc/postino/postino.toml
              subPath: postino.toml
              readOnly: true
            - name: data
              mountPath: /var/lib/postino/postino-data
      volumes:
        - name: config
          configMap:
            name: mail-queue-aa15393b82
            items:
              - {key: queue.toml, path: postino.toml}
        # The addresses of the listeners, and the certificate if the pod makes its own: no state.
        - name: data
          emptyDir:
            sizeLimit: 16Mi

---
# Source: postino/templates/objects.yaml
# _tiers.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: mail-ingress
  namespace: post
  labels:
    app.kubernetes.io/component: ingress
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
spec:
  replicas: 1
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels:
      app.kubernetes.io/name: postino
      app.kubernetes.io/instance: mail
      app.kubernetes.io/component: ingress
  template:
    metadata:
      labels:
        app.kubernetes.io/component: ingress
        app.kubernetes.io/instance: mail
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: postino
        app.kubernetes.io/part-of: postino
        app.kubernetes.io/version: 0.7.0
      annotations:
        checksum/config: 7a7ab75f65ea39d5d2909229842c2889ef455c508238d3a82049395100dcd720
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: data
    spec:
      serviceAccountName: default
      automountServiceAccountToken: false
      # Nothing is configured by the variables that Kubernetes would make of the services.
      enableServiceLinks: false
      dnsConfig:
        options:
          - {name: ndots, value: "3"}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # What comes in is drained first, then gRPC and the rest; each may take the drain time.
      terminationGracePeriodSeconds: 55
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: postino
                    app.kubernetes.io/instance: mail
                    app.kubernetes.io/component: ingress
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: postino
              app.kubernetes.io/instance: mail
              app.kubernetes.io/component: ingress
      containers:
        - name: postino
          image: "localhost/postino:0.7.0"
          imagePullPolicy: IfNotPresent
          args: [serve, --roles, ingress, --config, /etc/postino/postino.toml]
          # So that `kubectl exec POD -- postino …` finds the data directory by itself.
          workingDir: /var/lib/postino
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          env:
            - {name: TRACE_POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: TRACE_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: TRACE_NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - name: OTEL_RESOURCE_ATTRIBUTES
              value: k8s.pod.name=$(TRACE_POD),k8s.namespace.name=$(TRACE_NAMESPACE),k8s.node.name=$(TRACE_NODE)
          ports:
            - {name: http, containerPort: 2080}
            - {name: smtp, containerPort: 2525}
            - {name: submission, containerPort: 2587}
            - {name: submissions, containerPort: 2465}
          # The process listens at once and answers when all its roles have started. (These probes take no names
          # of ports.)
          startupProbe:
            grpc: {port: 2080, service: startup}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 12
          # Alive is who answers, whether or not the store has a majority: a restart would not help.
          livenessProbe:
            grpc: {port: 2080, service: live}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Ready is a store that knows leaders of all shards, and any other that has reached the store.
          readinessProbe:
            grpc: {port: 2080, service: ready}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 200m
              memory: 256Mi
          volumeMounts:
            - name: config
              mountPath: /etc/postino/postino.toml
              subPath: postino.toml
              readOnly: true
            - name: data
              mountPath: /var/lib/postino/postino-data
            - name: tls
              mountPath: /etc/postino/tls
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: mail-ingress-f280c1f720
            items:
              - {key: ingress.toml, path: postino.toml}
        # The addresses of the listeners, and the certificate if the pod makes its own: no state.
        - name: data
          emptyDir:
            sizeLimit: 16Mi
        - name: tls
          secret:
            secretName: mail-certificate
            defaultMode: 0440

---
# Source: postino/templates/objects.yaml
# _tiers.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: mail-access
  namespace: post
  labels:
    app.kubernetes.io/component: access
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
spec:
  replicas: 1
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels:
      app.kubernetes.io/name: postino
      app.kubernetes.io/instance: mail
      app.kubernetes.io/component: access
  template:
    metadata:
      labels:
        app.kubernetes.io/component: access
        app.kubernetes.io/instance: mail
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: postino
        app.kubernetes.io/part-of: postino
        app.kubernetes.io/version: 0.7.0
      annotations:
        checksum/config: a84d3fa97208a3550109142104c0141e6a63ee424be35e15faf205343af24006
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: data
    spec:
      serviceAccountName: default
      automountServiceAccountToken: false
      # Nothing is configured by the variables that Kubernetes would make of the services.
      enableServiceLinks: false
      dnsConfig:
        options:
          - {name: ndots, value: "3"}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # What comes in is drained first, then gRPC and the rest; each may take the drain time.
      terminationGracePeriodSeconds: 55
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: postino
                    app.kubernetes.io/instance: mail
                    app.kubernetes.io/component: access
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: postino
              app.kubernetes.io/instance: mail
              app.kubernetes.io/component: access
      containers:
        - name: postino
          image: "localhost/postino:0.7.0"
          imagePullPolicy: IfNotPresent
          args: [serve, --roles, access, --config, /etc/postino/postino.toml]
          # So that `kubectl exec POD -- postino …` finds the data directory by itself.
          workingDir: /var/lib/postino
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          env:
            - {name: TRACE_POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: TRACE_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: TRACE_NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - name: OTEL_RESOURCE_ATTRIBUTES
              value: k8s.pod.name=$(TRACE_POD),k8s.namespace.name=$(TRACE_NAMESPACE),k8s.node.name=$(TRACE_NODE)
          ports:
            - {name: http, containerPort: 2080}
            - {name: account, containerPort: 2443}
            - {name: imap, containerPort: 2143}
            - {name: imaps, containerPort: 2993}
            - {name: pop3, containerPort: 2110}
            - {name: pop3s, containerPort: 2995}
          # The process listens at once and answers when all its roles have started. (These probes take no names
          # of ports.)
          startupProbe:
            grpc: {port: 2080, service: startup}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 12
          # Alive is who answers, whether or not the store has a majority: a restart would not help.
          livenessProbe:
            grpc: {port: 2080, service: live}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Ready is a store that knows leaders of all shards, and any other that has reached the store.
          readinessProbe:
            grpc: {port: 2080, service: ready}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 200m
              memory: 256Mi
          volumeMounts:
            - name: config
              mountPath: /etc/postino/postino.toml
              subPath: postino.toml
              readOnly: true
            - name: data
              mountPath: /var/lib/postino/postino-data
            - name: tls
              mountPath: /etc/postino/tls
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: mail-access-1737a3cb5d
            items:
              - {key: access.toml, path: postino.toml}
        # The addresses of the listeners, and the certificate if the pod makes its own: no state.
        - name: data
          emptyDir:
            sizeLimit: 16Mi
        - name: tls
          secret:
            secretName: mail-certificate
            defaultMode: 0440

---
# Source: postino/templates/objects.yaml
# _store.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: mail-store
  namespace: post
  labels:
    app.kubernetes.io/component: store
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
spec:
  serviceName: mail-store
  replicas: 1
  # No pod is ready before a majority runs, so none can wait for the one before it.
  podManagementPolicy: Parallel
  # A rollout ignores unready pods with lower numbers, and some versions of Kubernetes ignore minReadySeconds. The
  # preStop hook keeps the quorum.
  minReadySeconds: 10
  updateStrategy:
    type: RollingUpdate
    # With this, a pod that is deleted during a rollout comes back with the new revision, which may be its repair.
    rollingUpdate: {partition: 0}
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  selector:
    matchLabels:
      app.kubernetes.io/name: postino
      app.kubernetes.io/instance: mail
      app.kubernetes.io/component: store
  template:
    metadata:
      labels:
        app.kubernetes.io/component: store
        app.kubernetes.io/instance: mail
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: postino
        app.kubernetes.io/part-of: postino
        app.kubernetes.io/version: 0.7.0
      annotations:
        checksum/config: f0f46ebdce0d562bb47eccceb1ceace5f0442d75b590a9b6986be8bee00e4d16
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: postino-tmp
    spec:
      serviceAccountName: default
      automountServiceAccountToken: false
      # Nothing is configured by the variables that Kubernetes would make of the services.
      enableServiceLinks: false
      dnsConfig:
        options:
          - {name: ndots, value: "3"}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # What comes in is drained first, then gRPC and the rest; each may take the drain time.
      terminationGracePeriodSeconds: 55
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: postino
                  app.kubernetes.io/instance: mail
                  app.kubernetes.io/component: store
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: postino
              app.kubernetes.io/instance: mail
              app.kubernetes.io/component: store
      containers:
        - name: postino
          image: "localhost/postino:0.7.0"
          imagePullPolicy: IfNotPresent
          args: [serve, --roles, store, --config, /etc/postino/postino.toml]
          # So that `kubectl exec POD -- postino …` finds the data directory by itself.
          workingDir: /var/lib/postino
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          env:
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: POSTINO__LISTEN__ADMIN
              value: "[$(POD_IP)]:2090"
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POSTINO__GRPC__ADVERTISE
              value: "$(POD_NAME).mail-store.post.svc.cluster.local:2090"
            # Its node's. Kubernetes gives pods that label from 1.35 on; before, this is empty, as by default.
            - name: POSTINO__STORE__ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            - {name: TRACE_POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: TRACE_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: TRACE_NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - name: OTEL_RESOURCE_ATTRIBUTES
              value: k8s.pod.name=$(TRACE_POD),k8s.namespace.name=$(TRACE_NAMESPACE),k8s.node.name=$(TRACE_NODE)
          ports:
            - {name: http, containerPort: 2080}
            - {name: grpc, containerPort: 2090}
          # The process listens at once and answers when all its roles have started. (These probes take no names
          # of ports.)
          startupProbe:
            grpc: {port: 2080, service: startup}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 120
          # Alive is who answers, whether or not the store has a majority: a restart would not help.
          livenessProbe:
            grpc: {port: 2080, service: live}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Ready is a store that knows leaders of all shards, and any other that has reached the store.
          readinessProbe:
            exec:
              command:
                - bash
                - -c
                - |
                  #!/usr/bin/env bash
                  # The readiness probe of a store pod: /readyz, with one exception. Kubernetes replaces the next pod only when this one
                  # is ready, which needs a quorum. So a pod that a rollback has repaired also passes while two other stores do not serve.
                  #
                  # usage: ready.sh PORT REPAIR IDENTITY READY
                  #   PORT      the HTTP port of the stores
                  #   REPAIR    a file with the number of stores; it exists if this pod's revision is the target of a rollback or repair
                  #   IDENTITY  a file that exists if this store belongs to a cluster
                  #   READY     the DNS name of the store pods that are ready
                  set -u
                  port=$1 repair=$2 identity=$3 ready=$4
                  
                  # Sets "code" to the HTTP status at an address, and "page" to the response. Fails the probe if there is none.
                  ask() {
                      exec 3<>"/dev/tcp/$1/$port" || exit 1
                      printf 'GET /readyz HTTP/1.0\r\n\r\n' >&3
                      read -r -t 30 _ code _ <&3 || exit 1
                      read -r -t 30 -d '' page <&3
                  }
                  
                  ask "${POD_IP:?}"
                  [ "$code" != 200 ] || exit 0
                  echo "${page#*$'\r\n\r\n'}"
                  # No pod waits for pod 0. It stays unready, so that `helm --wait` and the upgrade checks see the outage.
                  [[ -e $repair && -e $identity && ${POD_NAME:?} != *-0 ]] || exit 1
                  
                  # A DNS outage gives neither NXDOMAIN nor addresses.
                  found=$(nslookup "$ready" 2>&1)
                  addresses=$(awk '$1 == "Name:" { named = 1 } named && $1 == "Address:" { print $2 }' <<<"$found")
                  [[ -n $addresses || $found == *NXDOMAIN* ]] || exit 1
                  # A leader that has lost its quorum still answers 200, so a larger cluster may have some.
                  serving=0 stores=$(<"$repair")
                  for address in $addresses; do
                      ask "$address"
                      [ "$code" = 503 ] || serving=$((serving + 1))
                  done
                  ((serving == 0 || stores - 1 - serving >= 2))
                - ready.sh
                - "2080"
                - /etc/postino/rollback/mail-store-933bf3c3ee
                - /var/lib/postino/postino-data/store/identity
                - mail-store-ready.post.svc.cluster.local.
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 2
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 1Gi
          volumeMounts:
            - name: config
              mountPath: /etc/postino/postino.toml
              subPath: postino.toml
              readOnly: true
            - name: data
              mountPath: /var/lib/postino/postino-data
            - {name: postino-rollback, mountPath: /etc/postino/rollback, readOnly: true}
            - {name: postino-tmp, mountPath: /tmp}
      volumes:
        - name: config
          configMap:
            name: mail-store-933bf3c3ee
            items:
              - {key: store.toml, path: postino.toml}
        - {name: postino-rollback, configMap: {name: mail-rollback, optional: true}}
        # No sizeLimit: exceeding it would evict the store.
        - {name: postino-tmp, emptyDir: {}}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        labels:
          app.kubernetes.io/component: store
          app.kubernetes.io/instance: mail
          app.kubernetes.io/name: postino
      spec:
        accessModes:
          - ReadWriteOncePod
        resources:
          requests:
            storage: 5Gi
---
# Source: postino/templates/objects.yaml
# _check-settings.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: mail-check-settings
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: check-settings
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    helm.sh/hook-weight: "-2"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data:
  access.toml: |
    data = "/var/lib/postino/postino-data"
    hostname = "mail.example.org"
  
    [access]
    message_memory = "192 MiB"
  
    [access.imap]
    cache = "256 MiB"
  
    [access.rates]
    exempt = []
  
    [auth]
    concurrency = 8
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = true
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.spam]
    allow_networks = []
  
    [listen]
    account = "[::]:2443"
    admin = "off"
    http = "[::]:2080"
    imap = "[::]:2143"
    imaps = "[::]:2993"
    pop3 = "[::]:2110"
    pop3s = "[::]:2995"
  
    [net]
    drain = "20s"
  
    [public]
    account = "mail.example.org"
    imap = "mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    submission = "mail.example.org"
  
    [public.ports]
    account = 8443
    imap = 143
    imaps = 993
    managesieve = 0
    pop3 = 0
    pop3s = 0
    smtp = 25
    submission = 0
    submissions = 465
    web = 0
  
    [routing_client]
    endpoints = ["http://mail-routing.post.svc.cluster.local:2090"]
  
    [store_client]
    endpoints = ["http://mail-store-0.mail-store.post.svc.cluster.local:2090"]
  
    [telemetry]
    format = "json"
    log = "info,openraft=error"
    sampling = 1
  
    [tls]
    certificate = "/etc/postino/tls/tls.crt"
    key = "/etc/postino/tls/tls.key"
  check-settings.sh: |
    #!/usr/bin/env bash
    # Fails if a role would not start with ROLE.toml, which is beside this script. Warnings are only printed.
    # usage: check-settings.sh ROLE [PREFIX…]
    # Each PREFIX begins the name of a variable from a Secret or ConfigMap. If one is missing, a failure proves nothing.
    set -uo pipefail
    role=$1
    version=$(postino --version)
    if [[ $version == "postino 0."[1-5].* ]]; then
        echo "REFUSED: the image has $version, but this chart needs 0.6.0 or later. Use the chart and the image of one release."
        exit 1
    fi
    if answer=$(POSTINO_CHECK_ROLES=$role postino config check --no-files "${0%/*}/$role.toml" 2>&1); then
        printf '%s\n' "$answer" | while IFS= read -r line; do
            case $line in
                "postino: warning:"*) echo "warning: $role:${line#*warning:}" ;;
                *) echo "ok: $role: $line" ;;
            esac
        done
        exit 0
    fi
    for prefix in "${@:2}"; do
        if [ -z "$(compgen -e -- "$prefix")" ]; then
            echo "warning: $role was not checked, because a Secret or ConfigMap of its variables is missing. Without it: $answer"
            exit 0
        fi
    done
    echo "REFUSED: $role would not start: $answer"
    echo "Nothing has changed. Correct the value under config in your values, or roll back to another revision."
    exit 1
  ingress.toml: |
    data = "/var/lib/postino/postino-data"
    hostname = "mail.example.org"
  
    [access.rates]
    exempt = []
  
    [auth]
    concurrency = 8
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = true
  
    [ingress]
    message_memory = "256 MiB"
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.spam]
    allow_networks = []
  
    [listen]
    admin = "off"
    http = "[::]:2080"
    smtp = "[::]:2525"
    submission = "[::]:2587"
    submissions = "[::]:2465"
  
    [net]
    drain = "20s"
  
    [public]
    account = "mail.example.org"
    imap = "mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    submission = "mail.example.org"
  
    [public.ports]
    account = 8443
    imap = 143
    imaps = 993
    managesieve = 0
    pop3 = 0
    pop3s = 0
    smtp = 25
    submission = 0
    submissions = 465
    web = 0
  
    [routing_client]
    endpoints = ["http://mail-routing.post.svc.cluster.local:2090"]
  
    [store_client]
    endpoints = ["http://mail-store-0.mail-store.post.svc.cluster.local:2090"]
  
    [telemetry]
    format = "json"
    log = "info,openraft=error"
    sampling = 1
  
    [tls]
    certificate = "/etc/postino/tls/tls.crt"
    key = "/etc/postino/tls/tls.key"
  queue.toml: |
    data = "/var/lib/postino/postino-data"
    hostname = "mail.example.org"
  
    [access.rates]
    exempt = []
  
    [auth]
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = true
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.spam]
    allow_networks = []
  
    [listen]
    http = "[::]:2080"
  
    [net]
    drain = "20s"
  
    [public]
    account = "mail.example.org"
    imap = "mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    submission = "mail.example.org"
  
    [public.ports]
    account = 8443
    imap = 143
    imaps = 993
    managesieve = 0
    pop3 = 0
    pop3s = 0
    smtp = 25
    submission = 0
    submissions = 465
    web = 0
  
    [queue]
    local_memory = "8 MiB"
    waiting_messages = 20000
  
    [routing_client]
    endpoints = ["http://mail-routing.post.svc.cluster.local:2090"]
  
    [store_client]
    endpoints = ["http://mail-store-0.mail-store.post.svc.cluster.local:2090"]
  
    [telemetry]
    format = "json"
    log = "info,openraft=error"
    sampling = 1
  routing.toml: |
    data = "/var/lib/postino/postino-data"
    hostname = "mail.example.org"
  
    [access.rates]
    exempt = []
  
    [auth]
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = true
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.spam]
    allow_networks = []
  
    [listen]
    http = "[::]:2080"
  
    [net]
    drain = "20s"
  
    [public]
    account = "mail.example.org"
    imap = "mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    submission = "mail.example.org"
  
    [public.ports]
    account = 8443
    imap = 143
    imaps = 993
    managesieve = 0
    pop3 = 0
    pop3s = 0
    smtp = 25
    submission = 0
    submissions = 465
    web = 0
  
    [routing]
    cached_domains = 100000
  
    [store_client]
    endpoints = ["http://mail-store-0.mail-store.post.svc.cluster.local:2090"]
  
    [telemetry]
    format = "json"
    log = "info,openraft=error"
    sampling = 1
  store.toml: |
    data = "/var/lib/postino/postino-data"
    hostname = "mail.example.org"
  
    [access.rates]
    exempt = []
  
    [auth]
    concurrency = 8
    plaintext = "never"
  
    [auth.throttle]
    exempt = []
  
    [grpc]
    insecure = true
  
    [ingress.authentication]
    exempt = []
  
    [ingress.rates]
    exempt = []
  
    [ingress.spam]
    allow_networks = []
  
    [listen]
    http = "[::]:2080"
  
    [net]
    drain = "20s"
  
    [public]
    account = "mail.example.org"
    imap = "mail.example.org"
    mx = "mail.example.org"
    outgoing = "out.mail.example.org"
    submission = "mail.example.org"
  
    [public.ports]
    account = 8443
    imap = 143
    imaps = 993
    managesieve = 0
    pop3 = 0
    pop3s = 0
    smtp = 25
    submission = 0
    submissions = 465
    web = 0
  
    [routing_client]
    endpoints = ["http://mail-routing.post.svc.cluster.local:2090"]
  
    [store]
    join = ["http://mail-store-0.mail-store.post.svc.cluster.local:2090"]
    join_unlisted = true
    shards = 16
  
    [store.database]
    block_cache = "128 MiB"
    write_buffer = "64 MiB"
  
    [store.tracking]
    refusals_size = "3640 KiB"
    size = "29120 KiB"
  
    [store_client]
    endpoints = ["http://mail-store-0.mail-store.post.svc.cluster.local:2090"]
  
    [telemetry]
    format = "json"
    log = "info,openraft=error"
    sampling = 1

---
# Source: postino/templates/objects.yaml
# _guard.yaml
# Tells the readiness probe of the store pods with these settings that they are a repair. It outlives the command.
apiVersion: v1
kind: ConfigMap
metadata:
  name: mail-rollback
  namespace: post
  labels:
    app.kubernetes.io/name: postino
    app.kubernetes.io/instance: mail
    app.kubernetes.io/component: rollback
    app.kubernetes.io/version: "0.7.0"
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: postino-0.7.0
  annotations:
    helm.sh/hook: pre-rollback
    helm.sh/hook-weight: "1"
    helm.sh/hook-delete-policy: before-hook-creation
data:
  mail-store-933bf3c3ee: "1"
---
# Source: postino/templates/objects.yaml
# _check.yaml
apiVersion: v1
kind: Pod
metadata:
  name: mail-check
  namespace: post
  labels:
    app.kubernetes.io/component: check
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
    openshift.io/required-scc: restricted-v2
spec:
  activeDeadlineSeconds: 1800
  terminationGracePeriodSeconds: 0
  restartPolicy: Never
  serviceAccountName: default
  automountServiceAccountToken: false
  enableServiceLinks: false
  dnsConfig:
    options:
      - {name: ndots, value: "3"}
  securityContext:
    runAsNonRoot: true
    runAsUser: 10001
    runAsGroup: 10001
    fsGroup: 10001
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: check
      image: "localhost/postino:0.7.0"
      imagePullPolicy: IfNotPresent
      command: [bash, /scripts/check.sh]
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      env:
        - name: GREETS
          value: "imap=mail-imap.post.svc.cluster.local:143=*_OK smtp=mail-smtp.post.svc.cluster.local:25=220_mail.example.org"
        - name: STORES
          value: "http://mail-store-0.mail-store.post.svc.cluster.local:2090"
      resources:
        limits:
          memory: 128Mi
        requests:
          cpu: 10m
          memory: 32Mi
      volumeMounts:
        - name: scripts
          mountPath: /scripts
          readOnly: true
        # Where bash keeps a here-string that no pipe holds, such as the state of 70 shards.
        - name: tmp
          mountPath: /tmp
  volumes:
    - name: scripts
      configMap:
        name: mail-scripts
    - name: tmp
      emptyDir:
        sizeLimit: 64Mi

---
# Source: postino/templates/objects.yaml
# _check-settings.yaml
apiVersion: v1
kind: Pod
metadata:
  name: mail-check-settings
  namespace: post
  labels:
    app.kubernetes.io/component: check-settings
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-succeeded,hook-failed
    helm.sh/hook-weight: "-1"
    openshift.io/required-scc: restricted-v2
spec:
  activeDeadlineSeconds: 1800
  terminationGracePeriodSeconds: 0
  restartPolicy: Never
  serviceAccountName: default
  automountServiceAccountToken: false
  dnsConfig:
    options:
    - name: ndots
      value: "3"
  enableServiceLinks: false
  securityContext:
    fsGroup: 10001
    fsGroupChangePolicy: OnRootMismatch
    runAsGroup: 10001
    runAsNonRoot: true
    runAsUser: 10001
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: store
      image: "localhost/postino:0.7.0"
      imagePullPolicy: IfNotPresent
      command: ["bash","/settings/check-settings.sh","store"]
      terminationMessagePolicy: FallbackToLogsOnError
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      env:
        - name: POD_IP
          valueFrom:
            fieldRef:
              fieldPath: status.podIP
        - name: POSTINO__LISTEN__ADMIN
          value: '[$(POD_IP)]:2090'
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: POSTINO__GRPC__ADVERTISE
          value: $(POD_NAME).mail-store.post.svc.cluster.local:2090
        - name: POSTINO__STORE__ZONE
          valueFrom:
            fieldRef:
              fieldPath: metadata.labels['topology.kubernetes.io/zone']
        - name: TRACE_POD
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: TRACE_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: TRACE_NODE
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        - name: OTEL_RESOURCE_ATTRIBUTES
          value: k8s.pod.name=$(TRACE_POD),k8s.namespace.name=$(TRACE_NAMESPACE),k8s.node.name=$(TRACE_NODE)
      resources: {"limits":{"memory":"128Mi"},"requests":{"cpu":"10m","memory":"32Mi"}}
      volumeMounts:
        - {name: settings, mountPath: /settings, readOnly: true}
    - name: routing
      image: "localhost/postino:0.7.0"
      imagePullPolicy: IfNotPresent
      command: ["bash","/settings/check-settings.sh","routing"]
      terminationMessagePolicy: FallbackToLogsOnError
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      env:
        - name: POD_IP
          valueFrom:
            fieldRef:
              fieldPath: status.podIP
        - name: POSTINO__LISTEN__ADMIN
          value: '[$(POD_IP)]:2090'
        - name: TRACE_POD
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: TRACE_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: TRACE_NODE
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        - name: OTEL_RESOURCE_ATTRIBUTES
          value: k8s.pod.name=$(TRACE_POD),k8s.namespace.name=$(TRACE_NAMESPACE),k8s.node.name=$(TRACE_NODE)
      resources: {"limits":{"memory":"128Mi"},"requests":{"cpu":"10m","memory":"32Mi"}}
      volumeMounts:
        - {name: settings, mountPath: /settings, readOnly: true}
    - name: queue
      image: "localhost/postino:0.7.0"
      imagePullPolicy: IfNotPresent
      command: ["bash","/settings/check-settings.sh","queue"]
      terminationMessagePolicy: FallbackToLogsOnError
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      env:
        - name: POD_IP
          valueFrom:
            fieldRef:
              fieldPath: status.podIP
        - name: POSTINO__LISTEN__ADMIN
          value: '[$(POD_IP)]:2090'
        - name: TRACE_POD
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: TRACE_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: TRACE_NODE
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        - name: OTEL_RESOURCE_ATTRIBUTES
          value: k8s.pod.name=$(TRACE_POD),k8s.namespace.name=$(TRACE_NAMESPACE),k8s.node.name=$(TRACE_NODE)
      resources: {"limits":{"memory":"128Mi"},"requests":{"cpu":"10m","memory":"32Mi"}}
      volumeMounts:
        - {name: settings, mountPath: /settings, readOnly: true}
    - name: ingress
      image: "localhost/postino:0.7.0"
      imagePullPolicy: IfNotPresent
      command: ["bash","/settings/check-settings.sh","ingress"]
      terminationMessagePolicy: FallbackToLogsOnError
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      env:
        - name: TRACE_POD
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: TRACE_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: TRACE_NODE
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        - name: OTEL_RESOURCE_ATTRIBUTES
          value: k8s.pod.name=$(TRACE_POD),k8s.namespace.name=$(TRACE_NAMESPACE),k8s.node.name=$(TRACE_NODE)
      resources: {"limits":{"memory":"128Mi"},"requests":{"cpu":"10m","memory":"32Mi"}}
      volumeMounts:
        - {name: settings, mountPath: /settings, readOnly: true}
    - name: access
      image: "localhost/postino:0.7.0"
      imagePullPolicy: IfNotPresent
      command: ["bash","/settings/check-settings.sh","access"]
      terminationMessagePolicy: FallbackToLogsOnError
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      env:
        - name: TRACE_POD
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: TRACE_NAMESPACE
          valueFrom:
            fieldRef:
              fieldPath: metadata.namespace
        - name: TRACE_NODE
          valueFrom:
            fieldRef:
              fieldPath: spec.nodeName
        - name: OTEL_RESOURCE_ATTRIBUTES
          value: k8s.pod.name=$(TRACE_POD),k8s.namespace.name=$(TRACE_NAMESPACE),k8s.node.name=$(TRACE_NODE)
      resources: {"limits":{"memory":"128Mi"},"requests":{"cpu":"10m","memory":"32Mi"}}
      volumeMounts:
        - {name: settings, mountPath: /settings, readOnly: true}
  volumes:
    - {name: settings, configMap: {name: mail-check-settings}}

---
# Source: postino/templates/objects.yaml
# _guard.yaml
apiVersion: v1
kind: Pod
metadata:
  name: mail-guard-rollback
  namespace: post
  labels:
    app.kubernetes.io/component: check
    app.kubernetes.io/instance: mail
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: postino
    app.kubernetes.io/part-of: postino
    app.kubernetes.io/version: 0.7.0
    helm.sh/chart: postino-0.7.0
  annotations:
    helm.sh/hook: pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed,hook-succeeded
    openshift.io/required-scc: restricted-v2
spec:
  activeDeadlineSeconds: 1800
  terminationGracePeriodSeconds: 0
  restartPolicy: Never
  serviceAccountName: default
  automountServiceAccountToken: false
  enableServiceLinks: false
  dnsConfig:
    options:
      - {name: ndots, value: "3"}
  securityContext:
    runAsNonRoot: true
    runAsUser: 10001
    runAsGroup: 10001
    fsGroup: 10001
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: guard
      image: "localhost/postino:0.7.0"
      imagePullPolicy: IfNotPresent
      command:
        - bash
        - -c
        - |
          #!/usr/bin/env bash
          # What `helm upgrade` and `helm rollback` run before they change anything: refuses what would harm the
          # cluster. It is the build of the revision that is to come, and knows its settings.
          #
          # STORES   the gRPC endpoints of that revision's stores, separated by spaces
          # BACK     yes: it is an earlier revision. That is often the repair, so only a known harm stops it.
          # REPAIR   the number of the next revision. A refused upgrade uses up its own.
          # WHEN_SCALED  Delete: a store pod that is removed loses its volume
          # PATIENCE seconds for a store to answer, and again for the cluster to get well: leads move, and machines are busy [60]
          set -uo pipefail
          refuse() {
              echo "REFUSED: $*"
              if [ "${BACK:-}" = yes ]; then
                  echo "The release may now be pending-rollback: see Troubleshooting in the chart's README."
              elif (BACK=yes WHEN_SCALED='' refuse_known_harm) >/dev/null; then
                  echo "If this upgrade is the repair, repeat it with --set store.repairRevision=${REPAIR:?}"
              fi
              exit 1
          }
          
          # shellcheck source=charts/postino/files/member.sh
          # shellcheck shell=bash
          # Sets "member" to the first of STORES that belongs to a cluster, or to nothing. A standby is no member.
          # Also sets "answer" to the last answer, and "silent" to the error of a store that did not answer.
          #
          # Without a member, it retries for up to PATIENCE seconds:
          #   --wait-for-answers  until all stores answer: a network policy may reject a new pod at first
          #   --wait-for-cluster  also after that
          find_member() {
              local store
              while :; do
                  member='' silent=''
                  for store in ${STORES:?}; do
                      if ! answer=$(postino cluster status --json --endpoint "$store" 2>&1); then
                          silent="$store does not answer: $answer"
                      elif [[ $answer == *'"cluster": "'[!\"]* ]]; then
                          # shellcheck disable=SC2034 # The caller reads it.
                          member=$store
                          return 0
                      fi
                  done
                  [ -n "$silent" ] || [ "$1" = --wait-for-cluster ] || return 0
                  [ $SECONDS -lt "${PATIENCE:-60}" ] || return 0
                  sleep 1
              done
          }
          
          # Pods that are taken away take their votes with them. "answer" is that of `upgrade check --json`.
          check_members() {
              for node in $(awk '$1 == "\"endpoint\":" { gsub(/[",]/, "", $2); print $2 }' <<<"$answer"); do
                  [[ " $STORES " == *" $node "* ]] ||
                      refuse "$node would be removed, but is a member of the cluster. First run postino cluster drain and postino cluster remove for its node"
              done
              echo "ok: the cluster is ready for this revision"
          }
          
          upgrade() {
              find_member --wait-for-answers
              if [ -z "$member" ]; then
                  [ -z "$silent" ] || refuse "no member of the cluster answers; $silent"
                  echo "ok: there is no cluster yet"
                  return
              fi
              # The templates miss this if the image is named by its digest.
              if [[ $(postino upgrade check --json --endpoint "$member" 2>/dev/null) == *'"version": "0.'[1-5].* ]]; then
                  echo "REFUSED: a rolling upgrade needs 0.6.0 or later on every store. Take a backup, and stop all pods first:"
                  echo "see \"Upgrade without rolling\" in deploy/reference/helm.md."
                  exit 1
              fi
              SECONDS=0
              until answer=$(postino upgrade check --json --endpoint "$member" 2>/dev/null); do
                  if [ $SECONDS -ge "${PATIENCE:-60}" ]; then
                      why="the cluster is not ready for this revision"$'\n'"$(postino upgrade check --endpoint "$member" 2>&1)"
                      [[ $answer == *'below feature level'* ]] || refuse "$why"
                      # No repair: the first new store would never get ready.
                      echo "REFUSED: $why"
                      exit 1
                  fi
                  sleep 1
              done
              check_members
          }
          
          refuse_known_harm() {
              read -r -a arguments <<<"${STORES:?}"
              [ "${WHEN_SCALED:-}" != Delete ] || arguments+=(--require-quorum)
              postino upgrade check-rollback "${arguments[@]}" 2>&1 || refuse "this rollback could harm the cluster"
          }
          
          if [ "${BACK:-}" = yes ]; then
              refuse_known_harm
          else
              upgrade
          fi
          
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      env:
        - name: BACK
          value: "yes"
        - name: REPAIR
          value: "2"
        - name: STORES
          value: "http://mail-store-0.mail-store.post.svc.cluster.local:2090"
        - name: WHEN_SCALED
          value: "Retain"
      resources:
        limits:
          memory: 128Mi
        requests:
          cpu: 10m
          memory: 32Mi
      volumeMounts:
        # Where bash keeps a here-string that no pipe holds, such as the state of 70 shards.
        - name: tmp
          mountPath: /tmp
  volumes:
    - name: tmp
      emptyDir:
        sizeLimit: 64Mi

