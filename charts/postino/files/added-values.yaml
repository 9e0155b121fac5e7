# Generated from values.yaml by tests/chart.sh --update, for templates/_defaults.tpl.
removable:
- jobs.resources
- rspamd.config
- rspamd.resources
- rspamd.valkey.resources
- services.managesieve.ports
- services.web.ingress.annotations
- services.web.ports
values:
  archive:
    accessKeyIdKey: AWS_ACCESS_KEY_ID
    ca:
      existingConfigMap: ''
      key: ca.crt
    egress: []
    encryption:
      existingSecret: ''
      key: key
      previousKeys: []
    endpoint: ''
    existingClaim: ''
    existingSecret: ''
    keepFor: 14d
    kmsKeyId: ''
    region: ''
    secretAccessKeyKey: AWS_SECRET_ACCESS_KEY
    serviceAccount:
      annotations: {}
      create: false
      name: ''
    standby: false
    url: ''
    verify:
      deadlineSeconds: 86400
      enabled: false
      schedule: 43 3 * * 1
    virtualHosted: false
  backup:
    bucket:
      accessKeyIdKey: AWS_ACCESS_KEY_ID
      ca:
        existingConfigMap: ''
        key: ca.crt
      egress: []
      endpoint: ''
      existingSecret: ''
      kmsKeyId: ''
      proxy: ''
      region: ''
      secretAccessKeyKey: AWS_SECRET_ACCESS_KEY
      serverSideEncryption: ''
      serviceAccount:
        annotations: {}
        create: false
        name: ''
      storageClass: ''
      stsEndpoint: ''
      url: ''
      virtualHosted: false
    salvageClaims: []
    withObjects: false
  checkSettings: true
  cluster:
    holdLevel: 0
    restoreAt: ''
    restoreSkipDamaged: false
    restoreUnencrypted: false
  commonPodAnnotations: {}
  console:
    enabled: false
    from: []
  encryption:
    existingSecret: ''
    key: key
    previousKeys: []
  identity:
    ldap:
      enabled: false
      ports:
      - 389
      - 636
      to: []
    oidc:
      enabled: false
      ports:
      - 443
      to: []
  jaeger:
    persistence:
      enabled: false
      existingClaim: ''
      retention: 19d
      size: 20Gi
      storageClassName: ''
    prometheus: ''
  jobs:
    resources:
      limits:
        memory: 128Mi
      requests:
        cpu: 10m
        memory: 32Mi
  lmtp:
    enabled: false
    from: []
    networks: []
    port: 24
  objectStorage:
    accessKeyIdKey: AWS_ACCESS_KEY_ID
    age: 30d
    ca:
      existingConfigMap: ''
      key: ca.crt
    cacheSize: ''
    deleteWithin: 30d
    egress: []
    endpoint: ''
    existingSecret: ''
    kmsKeyId: ''
    proxy: ''
    region: ''
    secretAccessKeyKey: AWS_SECRET_ACCESS_KEY
    serverSideEncryption: ''
    serviceAccount:
      annotations: {}
      create: false
      name: ''
    storageClass: ''
    stsEndpoint: ''
    timeout: ''
    url: ''
    virtualHosted: false
  outboundCa:
    existingConfigMap: ''
    key: ca.crt
  probe:
    intervalMinutes: 5
    periodic: false
    test: false
  prometheusRule:
    archiveVerifyAge: 192h
    pinAge: ''
  provision:
    accounts: []
    administrators: []
    aliases: []
    dkimKeys: []
    domains: []
    groups: []
    sendOnlyDomains: []
  relay:
    anySender: []
    enabled: false
    from: []
    networks: []
    port: 25
    senderDomains: []
    starttls: true
  rspamd:
    config:
      classifier-bayes.conf: expire = 8640000;
      dkim_signing.conf: enabled = false;
      greylist.conf: enabled = false;
      worker-normal.inc: count = 2;
    enabled: false
    existingSecret: ''
    image: docker.io/rspamd/rspamd:4.1.5
    networkPolicy:
      extraEgress: []
      extraIngress: []
    nodeSelector: {}
    passwordKey: password
    priorityClassName: ''
    replicas: 2
    resources:
      limits:
        memory: 2Gi
      requests:
        cpu: 200m
        memory: 512Mi
    tolerations: []
    training: true
    valkey:
      image: docker.io/valkey/valkey:8.1.10-alpine
      maxMemory: 512mb
      persistence:
        existingClaim: ''
        size: 2Gi
        storageClassName: ''
      resources:
        limits:
          memory: 1Gi
        requests:
          cpu: 50m
          memory: 128Mi
  services:
    managesieve:
      annotations: {}
      enabled: false
      externalTrafficPolicy: Local
      hostname: ''
      labels: {}
      loadBalancerClass: ''
      loadBalancerIP: ''
      loadBalancerSourceRanges: []
      nodePorts: {}
      ports:
        managesieve: 4190
      type: LoadBalancer
    web:
      annotations: {}
      enabled: false
      externalTrafficPolicy: Local
      hostname: ''
      httpRoute:
        annotations: {}
        enabled: false
        parentRefs: []
        proxies: []
        timeout: 0s
      ingress:
        annotations:
          nginx.ingress.kubernetes.io/proxy-body-size: '0'
          nginx.ingress.kubernetes.io/proxy-request-buffering: 'off'
        className: ''
        enabled: false
        proxies: []
        tlsSecret: ''
      labels: {}
      loadBalancerClass: ''
      loadBalancerIP: ''
      loadBalancerSourceRanges: []
      nodePorts: {}
      ports:
        web: 443
      type: LoadBalancer
  smartHost:
    existingSecret: ''
    host: ''
    oauth:
      clientId: ''
      clientSecretKey: client-secret
      refreshTokenKey: ''
      scope: ''
      tokenKey: ''
      tokenUrl: ''
    passwordKey: password
    port: 587
    username: ''
  socks:
    existingSecret: ''
    sources: []
    to: []
  storageClassName: ''
  store:
    quorumWaitSeconds: 7200
  tls:
    acme: false
    certManager:
      rsa: false
    extraSecrets: []
  trial: false
  workloadsHook: true
