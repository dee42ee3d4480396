apiVersion: v2
name: kommander
description: A cluster of kommander-server, or of any application that uses KOMMANDER_MAIN
version: 0.1.0
kubeVersion: ">=1.30.0-0" # for the sleep action of preStop
