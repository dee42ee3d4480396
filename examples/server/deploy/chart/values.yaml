# See docs/operations/kubernetes.md. The release name is the name of the StatefulSet.

# Required. Its entry point is kommander-server, or an application that uses KOMMANDER_MAIN.
image: ""
# An image with sh and kommanderctl, for each pod's container `ctl`, and for the check before upgrades and rollbacks. Default: `image`.
ctlImage: ""

# Remove members from the cluster before you lower this. Fewer than three tolerate neither a restart nor a lost volume.
replicas: 3

# Further options of the program, such as --log-level=debug, and its environment variables.
args: []
env: []
# Further files of the secret that the program needs in /etc/kommander/certificates, such as the password of its key.
secretFiles: []

resources:
  requests: {cpu: 500m, memory: 1Gi}
  limits: {memory: 2Gi}
# Those of the container `ctl`. A pod has the class Guaranteed only if the requests equal the limits here too.
ctlResources:
  requests: {cpu: 10m, memory: 16Mi}
  limits: {memory: 512Mi}

# A job that takes backups, and a restore at installation. Their commands run in bash.
backup:
  schedule: "" # such as "0 3 * * *". Default: no job
  command: kommanderctl backup create "/backup/$(date -u +%Y%m%dT%H%M%SZ)"
  claim: "" # an existing PersistentVolumeClaim, mounted at /backup
  image: "" # with kommanderctl and the tools of your commands. Default: `ctlImage`
  env: []
restore:
  directory: "" # a backup or an archive below /backup
  command: "" # or a command that writes a backup to standard output
  until: "" # default: the latest time

# These cannot change after the installation.
clusterId: "" # the name of the directory of `kommanderctl init`. Default: the release name
storage:
  size: 10Gi
  className: "" # default: the cluster's default class

# Any fields of the pod spec, such as imagePullSecrets, nodeSelector or tolerations. Strings can be templates.
pod:
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 1000
    runAsGroup: 1000
    fsGroup: 1000
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: {type: RuntimeDefault}
  # Both are preferences, so that a single machine works too. Hosts use anti-affinity, because the scheduler ignores all
  # spread constraints on machines without a zone label.
  topologySpreadConstraints:
    - topologyKey: topology.kubernetes.io/zone
      maxSkew: 1
      whenUnsatisfiable: ScheduleAnyway
      labelSelector: {matchLabels: {app: "{{ .Release.Name }}"}}
  affinity:
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector: {matchLabels: {app: "{{ .Release.Name }}"}}
