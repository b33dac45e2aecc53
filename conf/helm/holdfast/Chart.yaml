apiVersion: v2
name: holdfast
description: A highly available Redis-compatible store behind one Service
type: application
version: 0.6.0
appVersion: "0.6.0"
kubeVersion: ">=1.27.0-0"
keywords: [redis, sentinel, high-availability]
