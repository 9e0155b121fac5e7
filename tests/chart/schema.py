"""values.schema.json: what the values may be.

The part under "config" comes from what `postino config default` prints. Everything else follows
values.yaml, with the rules below for what its defaults do not tell; no key that is not there is
allowed.
"""
import re
import tomllib
from pathlib import Path

import chart

# What the chart sets itself: by values of their own, or not at all.
OWNED = {
    "hostname", "data", "listen", "tls", "grpc.insecure", "grpc.advertise", "grpc.tls.certificate", "grpc.tls.key",
    "grpc.tls.authorities", "grpc.tls.trust_domain", "net.drain", "net.proxy_protocol_from",
    "store.shards", "store_client.endpoints", "routing_client.endpoints", "routing.postmaster",
    "telemetry.log", "telemetry.format", "telemetry.sampling", "telemetry.otlp_endpoint",
    "telemetry.read_sampling",
    "acme.enabled", "web.console", "web.tls", "web.proxies", "web.hostname", "web.imap_hostname", "web.pop3_hostname",
    "web.submission_hostname", "ingress.relay", "ingress.lmtp", "ingress_client", "object_storage", "encryption",
    "upgrade",
    *(f"archive.{name}" for name in (
        "url", "keep_for", "standby", "key_file", "previous_key_files", "endpoint", "region", "access_key_id_file",
        "secret_access_key_file", "ca_file", "virtual_hosted", "kms_key_id")),
}


# `--set x=0.5` passes a string, which templates/_defaults.tpl turns into a number.
FRACTION = {"type": ["number", "string"], "minimum": 0, "maximum": 1,
            "pattern": r"^(0|1|0?\.[0-9]+|1\.0+|[1-9](\.[0-9]+)?[eE]-0?[1-9][0-9]?)$"}

# Settings whose shape is not derived from their defaults. The binary checks the rest.
SHAPES = {
    "outbound.smart_hosts": {"type": "object", "additionalProperties": {"type": "object", "required": ["host"]}},
    "public.mx": {"type": ["string", "array"], "items": {"type": "string"}, "minItems": 1},
    "outbound.tls_policy": {"type": "object", "additionalProperties": {"type": "string"}},
    "queue.remote.destinations": {"type": "object", "additionalProperties": {
        "type": "object", "anyOf": [{"required": ["recipients"]}, {"required": ["mx"]}]}},
    "queue.remote.source_pools": {"type": "object", "additionalProperties": {"type": "object"}},
    "acme.rsa": {"type": "boolean"},
    "quota.warn_at": {"type": "array", "items": {"type": "integer", "minimum": 10, "maximum": 100}},
    "web.egress.webhook_hosts": {"type": "array", "items": {"type": "object", "required": ["url", "accounts"]}},
    "ingress.milters": {"type": "array", "items": {"type": "object", "required": ["address"]}},
}


def settings(sample):
    """The schema of the settings in a configuration file; those without a default are texts."""
    defaults = tomllib.loads(re.sub(r"(?m)^# (\w+) =$", r'\1 = ""', sample))
    return setting(defaults, "")


def setting(value, path):
    if path in SHAPES:
        return SHAPES[path]
    if path.startswith("public.ports."):
        return {"type": "integer", "minimum": 0, "maximum": 65535}
    if isinstance(value, dict):
        inner = {key: setting(v, f"{path}.{key}" if path else key) for key, v in value.items()}
        kept = {k: v for k, v in inner.items() if (f"{path}.{k}" if path else k) not in OWNED}
        return {"type": "object", "additionalProperties": False, "properties": kept}
    if isinstance(value, bool):
        return {"type": "boolean"}
    if isinstance(value, int):
        return {"type": "integer", "minimum": 0}
    if isinstance(value, float):
        return FRACTION
    if isinstance(value, list):
        return {"type": "array", "items": {"type": "string"}}
    return {"type": "string"}


NAME = {"type": "string", "pattern": r"^([a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?\.)+[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$"}
COUNT = {"type": "integer", "minimum": 1, "maximum": 1000}
PORT = {"type": "integer", "minimum": 1, "maximum": 65535}
PORTS = {"type": "object", "additionalProperties": False}
OBJECT = {"type": "object"}
TEXTS = {"type": "object", "additionalProperties": {"type": "string"}}
OBJECTS = {"type": "array", "items": {"type": "object"}}
CIDRS = {"type": "array", "items": {"type": "string", "pattern": r"^[0-9a-fA-F:.]+/[0-9]{1,3}$"}}
WEB = {"type": "string", "pattern": r"^$|^https?://[^/:]+(:[0-9]+)?(/.*)?$"}
LENGTH = {"type": "string", "pattern": r"^([0-9]+(h|m|s))+$"}
# In Postino's settings.
DURATION = {"type": "string", "pattern": r"^([0-9]+(d|h|m|s) ?)+$"}
# Of a Secret or a ConfigMap.
KEY = {"type": "string", "pattern": r"^[-._a-zA-Z0-9]+$"}
SIZE = {"type": "string", "pattern": r"^[1-9][0-9]*(\.[0-9]+)?(Ki|Mi|Gi|Ti|Pi|k|M|G|T|P)$"}
ADDRESS = {"type": "string", "pattern": r"^[^@\s]*@[^@\s]+$"}
OBJECT_NAME = {"type": "string", "pattern": r"^$|^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"}
# A key of a Secret that is also a file name.
FILE = {"type": "string", "pattern": r"^\.?[-_a-zA-Z0-9][-._a-zA-Z0-9]*$"}
SERVER = {"type": "string", "pattern": r"^$|^https?://([-._A-Za-z0-9]+|\[[0-9a-fA-F:]+\])(:[0-9]{1,5})?(/[^\s@#?]*)?$"}
CRON = {"type": "string", "pattern": r"^(@[a-z]+|\S+( \S+){4})$"}
LEVELS = Path(chart.TOP, "services/store/model/src/levels.rs").read_text()
HIGHEST_LEVEL = int(re.findall(r"const HIGHEST: u32 = (\d+);", LEVELS)[0])
SERVING_LEVEL = int(re.findall(r"const SERVING: u32 = (\d+);", LEVELS)[0])
# The values that objectStorage, archive and backup.bucket share.
BUCKET = {
    "url": {"type": "string", "pattern": r"^$|^s3://[A-Za-z0-9][-._A-Za-z0-9]*(/\.*[^/.\s][^/\s]*)*/?$"},
    "endpoint": SERVER, "stsEndpoint": SERVER,
    "proxy": {"type": "string", "pattern": r"^$|^http://([-._A-Za-z0-9]+|\[[0-9a-fA-F:]+\])(:[0-9]{1,5})?/?$"},
    "serverSideEncryption": {"enum": ["", "AES256", "aws:kms", "aws:kms:dsse"]},
    "kmsKeyId": {"type": "string", "pattern": r"^[!-~]*$"},
    "storageClass": {"type": "string", "pattern": r"^[-_A-Za-z0-9]*$", "not": {"enum": ["GLACIER", "DEEP_ARCHIVE"]}},
    "region": {"type": "string", "pattern": r"^[-._A-Za-z0-9]*$"},
    "existingSecret": OBJECT_NAME, "accessKeyIdKey": KEY, "secretAccessKeyKey": KEY,
    "serviceAccount.name": OBJECT_NAME, "serviceAccount.annotations": TEXTS,
    "ca.existingConfigMap": OBJECT_NAME, "ca.key": KEY, "egress": OBJECTS,
}


def one_of(*values):
    return {"enum": list(values)}


# By path; "*" stands for one part of it.
RULES = {
    "hostname": {"anyOf": [{"const": ""}, NAME]},
    "domains": {"type": "array", "items": NAME, "uniqueItems": True},
    "clusterDomain": NAME | {"pattern": r"^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"},
    "postmaster": {"type": "string", "pattern": r"^$|^[^@\s]+@[^@\s]+$"},
    "provision.domains": {"type": "array", "items": NAME, "uniqueItems": True},
    "provision.sendOnlyDomains": {"type": "array", "items": NAME, "uniqueItems": True},
    "provision.accounts": {"type": "array", "items": {
        "type": "object", "additionalProperties": False, "required": ["address"], "dependencies": {"passwordKey": ["existingSecret"]},
        "properties": {"address": ADDRESS, "existingSecret": KEY, "passwordKey": KEY, "updatePassword": {"type": "boolean"},
                       "quota": {"type": "string"}, "name": {"type": "string", "maxLength": 256}}}},
    "provision.groups": {"type": "array", "items": {
        "type": "object", "additionalProperties": False, "required": ["address"],
        "properties": {"address": ADDRESS, "name": {"type": "string", "maxLength": 256}, "members": {"type": "array", "items": ADDRESS},
                       "senders": {"type": "array", "minItems": 1, "items": {"anyOf": [{"enum": ["anyone", "internal", "members"]}, ADDRESS]}}}}},
    "provision.dkimKeys": {"type": "array", "items": {
        "type": "object", "additionalProperties": False, "required": ["domain", "selector", "existingSecret", "key"],
        "properties": {"domain": NAME, "selector": KEY, "existingSecret": KEY, "key": KEY}}},
    "provision.aliases": {"type": "array", "items": {
        "type": "object", "additionalProperties": False, "required": ["address", "targets"],
        "properties": {"address": ADDRESS, "targets": {"type": "array", "minItems": 1, "items": ADDRESS}}}},
    "provision.administrators": {"type": "array", "items": {
        "type": "object", "additionalProperties": False, "required": ["address"],
        "oneOf": [{"required": ["global"]}, {"required": ["domains"]}],
        "properties": {"address": ADDRESS, "global": {"const": True}, "domains": {"type": "array", "minItems": 1, "items": NAME}}}},
    "console.from": OBJECTS,
    "relay.port": PORT,
    "relay.from": OBJECTS,
    "relay.networks": CIDRS,
    "relay.anySender": CIDRS,
    "relay.senderDomains": {"type": "array", "items": {"type": "string"}},
    "lmtp.port": PORT,
    "lmtp.from": OBJECTS,
    "lmtp.networks": CIDRS,
    "smartHost.port": PORT,
    "smartHost.passwordKey": KEY,
    "smartHost.oauth.tokenUrl": {"type": "string", "pattern": r"^$|^https://[^/@]+(/\S*)?$"},
    "smartHost.oauth.clientSecretKey": KEY,
    "smartHost.oauth.refreshTokenKey": {"anyOf": [{"const": ""}, KEY]},
    "smartHost.oauth.tokenKey": {"anyOf": [{"const": ""}, KEY]},
    "smartHost.sign": {"type": ["boolean", "null"]},
    "smartHost.maxRecipients": {"type": ["integer", "null"], "minimum": 1},
    "smartHost.spfInclude": {"type": ["string", "null"], "pattern": r"^$|^[-\w]+(\.[-\w]+)+$"},
    "socks.sources": {"type": "array", "items": {
        "type": "object", "additionalProperties": False, "required": ["proxy", "address", "helo"],
        "dependencies": {"passwordKey": ["username"]},
        "properties": {"proxy": {"type": "string", "pattern": r"^([-._A-Za-z0-9]+|\[[0-9a-fA-F:]+\]):[1-9][0-9]{0,4}$"},
                       "address": {"type": "string", "pattern": r"^[0-9a-fA-F:.]+$"}, "helo": NAME,
                       "username": {"type": "string", "minLength": 1, "maxLength": 255}, "passwordKey": FILE}}},
    "socks.existingSecret": OBJECT_NAME,
    "socks.to": OBJECTS,
    "outboundCa.key": KEY,
    "rspamd.passwordKey": KEY,
    "rspamd.config": {"type": "object", "propertyNames": KEY, "additionalProperties": {"type": "string"}},
    "rspamd.nodeSelector": TEXTS,
    "rspamd.tolerations": OBJECTS,
    "rspamd.valkey.maxMemory": {"type": "string", "pattern": r"^[1-9][0-9]*(mb|gb)$"},
    "rspamd.valkey.resources": OBJECT,
    "rspamd.valkey.persistence.size": SIZE,
    "cluster.shards": {"type": "integer", "minimum": 1, "maximum": 1024},
    # A mistyped higher level would hold nothing, and a rise cannot be undone. At a lower one, no shard serves.
    "cluster.holdLevel": {"type": "integer", "enum": [0, *range(SERVING_LEVEL, HIGHEST_LEVEL + 1)]},
    "cluster.initDeadlineSeconds": {"type": "integer", "minimum": 60},
    "drainSeconds": {"type": "integer", "minimum": 1, "maximum": 3600},
    "preStopSeconds": {"type": "integer", "minimum": 0, "maximum": 300},
    "proxyProtocol.trustedNetworks": CIDRS,
    "network.ipFamily": one_of("IPv4", "IPv6"),
    "image.digest": {"type": "string", "pattern": r"^$|^sha256:[0-9a-f]{64}$"},
    "image.repository": {"type": "string", "minLength": 1},
    "image.pullPolicy": one_of("Always", "IfNotPresent", "Never"),
    "image.pullSecrets": OBJECTS,
    "serviceAccount.annotations": TEXTS,
    "tls.extraSecrets": {"type": "array", "items": {"type": "string", "pattern": r"^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"}},
    "tls.certManager.dnsNames": {"type": "array", "items": NAME},
    "tls.certManager.duration": LENGTH,
    "tls.certManager.renewBefore": LENGTH,
    "grpc.tls.certManager.duration": LENGTH,
    "grpc.tls.certManager.renewBefore": LENGTH,
    # As the binary takes it; the names of Secrets are made of the other.
    "grpc.tls.trustDomain": {"type": "string", "pattern": r"^[a-z0-9._-]+$"},
    "grpc.tls.existingSecrets": {"type": "string", "pattern": r"^$|^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"},
    "cluster.restore": {"type": "string", "pattern": r"^$|^[A-Za-z0-9][A-Za-z0-9._-]*$"},
    # RFC 3339. A relative time would differ between the Job's attempts.
    "cluster.restoreAt": {"type": "string", "pattern": r"^$|^latest$|^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9:.]{8,}(Z|[-+][0-9:]{5})$"},
    "store.replicas": {"type": "integer", "minimum": 1, "not": {"const": 2}},
    "store.repairRevision": {"type": "integer", "minimum": 0},
    "store.quorumWaitSeconds": {"type": "integer", "minimum": 0},
    "store.antiAffinity": one_of("Required", "Preferred"),
    "store.persistence.size": SIZE,
    "store.persistence.trackingPercent": {"type": ["integer", "null"], "minimum": 0, "maximum": 50},
    "store.persistence.reservePercent": {"type": ["integer", "null"], "minimum": 0, "maximum": 10},
    "store.persistence.annotations": TEXTS,
    "store.persistence.labels": TEXTS,
    "store.persistence.accessModes": {"type": "array", "minItems": 1, "items": one_of("ReadWriteOnce", "ReadWriteOncePod")},
    "store.persistence.whenDeleted": one_of("Retain", "Delete"),
    # A volume that is deleted because a number was lowered is a replica lost by a typing error.
    "store.persistence.whenScaled": one_of("Retain", "Delete"),
    "access.replicas": COUNT | {"minimum": 0},
    "*.replicas": COUNT,
    "*.startupSeconds": {"type": "integer", "minimum": 5, "maximum": 86400},
    "*.resources": OBJECT,
    "*.autoscaling.minReplicas": COUNT,
    "*.autoscaling.maxReplicas": COUNT,
    "*.autoscaling.targetCPUUtilizationPercentage": {"type": "integer", "minimum": 1, "maximum": 1000},
    "*.autoscaling.metrics": OBJECTS,
    "*.autoscaling.triggers": OBJECTS,
    "*.autoscaling.perPod": {"type": "integer", "minimum": 1},
    "*.autoscaling.scaleDownStabilizationSeconds": {"type": "integer", "minimum": 0, "maximum": 3600},
    "*.podDisruptionBudget.maxUnavailable": {"type": "integer", "minimum": 0},
    # More than one store at a time is no majority of three.
    "store.podDisruptionBudget.maxUnavailable": one_of(0, 1),
    "*.networkPolicy.extraIngress": OBJECTS,
    "*.networkPolicy.extraEgress": OBJECTS,
    "keda.prometheus": WEB,
    "keda.pollingInterval": {"type": "integer", "minimum": 1},
    **{f"{bucket}.{key}": what for bucket in ("objectStorage", "archive", "backup.bucket") for key, what in BUCKET.items()},
    "objectStorage.age": DURATION,
    "objectStorage.deleteWithin": DURATION,
    "objectStorage.timeout": {"anyOf": [{"const": ""}, DURATION]},
    "objectStorage.cacheSize": {"type": "string", "pattern": r"^$|^[0-9]+ ?[KMGT]iB$"},
    "encryption.existingSecret": OBJECT_NAME,
    "encryption.key": FILE,
    "encryption.previousKeys": {"type": "array", "items": FILE, "uniqueItems": True},
    "archive.existingClaim": OBJECT_NAME,
    "archive.keepFor": DURATION,
    "archive.verify.schedule": CRON,
    "archive.verify.deadlineSeconds": {"type": "integer", "minimum": 60},
    "archive.encryption.existingSecret": OBJECT_NAME,
    "archive.encryption.key": FILE,
    "archive.encryption.previousKeys": {"type": "array", "items": FILE, "uniqueItems": True},
    "probe.intervalMinutes": {"type": "integer", "enum": [1, 2, 3, 4, 5, 6, 10, 12, 15, 20, 30]},
    "backup.schedule": CRON,
    "backup.increments": {"type": "integer", "minimum": 0},
    "backup.keep.count": {"type": "integer", "minimum": 1},
    "backup.keep.days": {"type": "integer", "minimum": 0},
    "backup.deadlineSeconds": {"type": "integer", "minimum": 60},
    "backup.resources": OBJECT,
    "backup.salvageClaims": {"type": "array", "items": OBJECT_NAME | {"minLength": 1}, "uniqueItems": True},
    "backup.persistence.size": SIZE,
    "backup.persistence.annotations": TEXTS,
    "backup.persistence.accessModes": {"type": "array", "minItems": 1, "items": one_of(
        "ReadWriteOnce", "ReadWriteOncePod", "ReadWriteMany")},
    "services.*.hostname": {"anyOf": [{"const": ""}, NAME]},
    "services.*.type": one_of("LoadBalancer", "NodePort", "ClusterIP"),
    "services.*.externalTrafficPolicy": one_of("Local", "Cluster"),
    "services.*.annotations": TEXTS,
    "services.*.labels": TEXTS,
    "services.*.loadBalancerSourceRanges": CIDRS,
    "services.web.ingress.annotations": TEXTS,
    "services.web.ingress.proxies": CIDRS,
    "services.web.httpRoute.parentRefs": {"type": "array", "items": {"type": "object", "required": ["name"]}},
    "services.web.httpRoute.annotations": TEXTS,
    "services.web.httpRoute.proxies": CIDRS,
    "services.web.httpRoute.timeout": {"type": "string", "pattern": r"^([0-9]{1,5}(h|m|s|ms)){0,4}$"},
    "networkPolicy.clientsFrom": OBJECTS,
    "networkPolicy.dns": OBJECTS,
    "networkPolicy.smtp.ports": {"type": "array", "items": PORT},
    "networkPolicy.smtp.cidrs": CIDRS | {"minItems": 1},
    "networkPolicy.smtp.except": CIDRS,
    "networkPolicy.metricsFrom": OBJECTS,
    "networkPolicy.otlpTo": OBJECTS,
    "identity.*.ports": {"type": "array", "items": PORT, "minItems": 1},
    "identity.*.to": OBJECTS,
    "telemetry.otlpEndpoint": {"type": "string", "pattern": r"^$|^(http://[^/:]+:[0-9]+|https://[^/:]+(:[0-9]+)?)(/\S*)?$"},
    "telemetry.readSampling": FRACTION | {"type": ["number", "string", "null"]},
    "telemetry.sampling": FRACTION,
    "telemetry.logFormat": one_of("text", "json"),
    "jaeger.maxTraces": {"type": ["integer", "null"], "minimum": 1},
    "jaeger.persistence.existingClaim": OBJECT_NAME,
    "jaeger.persistence.size": SIZE,
    # With a retention of zero, Badger would drop every span at once.
    "jaeger.persistence.retention": DURATION | {"allOf": [{"pattern": "[1-9]"}]},
    "jaeger.prometheus": WEB,
    "jaeger.resources": OBJECT,
    "podMonitor.labels": TEXTS,
    "prometheusRule.labels": TEXTS,
    "prometheusRule.certificateNotice.*": {"type": "string", "pattern": r"^([0-9]+(h|m|s))*$"},
    "prometheusRule.backupAge": LENGTH,
    "prometheusRule.archiveVerifyAge": LENGTH,
    "prometheusRule.pinAge": {"type": "string", "pattern": r"^([0-9]+(h|m|s))*$"},
    "dashboards.labels": TEXTS,
    "commonPodAnnotations": TEXTS,
    "extraObjects": OBJECTS,
    "patches": {"type": "array", "items": {
        "type": "object", "additionalProperties": False, "required": ["merge"],
        "properties": {"kind": {"type": "string"}, "name": {"type": "string"}, "merge": OBJECT}}},
}
POD = {
    "annotations": TEXTS, "labels": TEXTS, "podAnnotations": TEXTS, "podLabels": TEXTS,
    "nodeSelector": TEXTS, "tolerations": OBJECTS, "affinity": OBJECT,
    "topologySpreadConstraints": OBJECTS, "priorityClassName": {"type": "string"},
    "extraEnv": OBJECTS, "extraEnvFrom": OBJECTS, "extraVolumes": OBJECTS,
    "extraVolumeMounts": OBJECTS,
}
TIERS = ("store", "routing", "queue", "ingress", "access")


def rule(path):
    parts = path.split(".")
    for candidate, what in sorted(RULES.items(), key=lambda item: item[0].count("*")):
        pattern = candidate.split(".")
        if len(pattern) == len(parts) and all(p in ("*", q) for p, q in zip(pattern, parts)):
            return what
    return None


def value(default, path, config):
    if path == "config":
        return config
    if (what := rule(path)) is not None:
        return what
    if path == "podDefaults":
        return {"type": "object", "additionalProperties": False, "properties": POD}
    if path.startswith("services.") and path.endswith((".ports", ".nodePorts")):
        names = {"smtp": ["smtp"], "submission": ["submission", "submissions"],
                 "imap": ["imap", "imaps"], "pop3": ["pop3", "pop3s"], "account": ["account"],
                 "managesieve": ["managesieve"], "web": ["web"]}[path.split(".")[1]]
        # null takes a port off the Service.
        port = {"anyOf": [PORT, {"type": "null"}]}
        return PORTS | {"properties": dict.fromkeys(names, port)}
    if isinstance(default, dict):
        inner = {key: value(v, f"{path}.{key}" if path else key, config) for key, v in default.items()}
        if path in TIERS:
            fraction = rule("telemetry.readSampling")
            inner |= POD | {"telemetry": {"type": "object", "additionalProperties": False, "properties": {
                "log": {"type": ["string", "null"]}, "sampling": fraction, "readSampling": fraction}}}
        if path == "":
            # What a chart of charts may add. By the second it says, under "condition", whether it wants this one.
            inner |= {"global": OBJECT, "enabled": {"const": True}}
        return {"type": "object", "additionalProperties": False, "properties": inner}
    if isinstance(default, bool):
        return {"type": "boolean"}
    if isinstance(default, str):
        return {"type": "string"}
    raise ValueError(f"no rule for {path}: {default!r}")


def schema(values, config):
    """The schema of all values; `config` is the one of the settings."""
    return {
        "$schema": "http://json-schema.org/draft-07/schema#",
        "$comment": "Made by tests/chart/schema.py: tests/chart.sh --update",
    } | value(values, "", config)
