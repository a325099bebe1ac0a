apiVersion: v2
name: rules
version: 1.0.0
