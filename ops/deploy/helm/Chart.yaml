apiVersion: v2
name: tombolo
description: One region of Tombolo, a geo-replicated store
type: application
# ops/package sets both versions.
version: 0.0.0
appVersion: "0.0.0"
