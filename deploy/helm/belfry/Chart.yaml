apiVersion: v2
name: belfry
description: A distributed job scheduler and task queue
type: application
version: 0.4.0
kubeVersion: ">=1.25.0-0"
home: https://github.com/belfry-io/belfry
keywords: [cron, scheduler, task-queue]
