image: python:3.11-slim
replicas: 2
# The node of the Deployment `web`. Default: any.
node: ''
preStop: false
# The limit of each PodDisruptionBudget, such as `minAvailable: 1`.
budgets: {}
# Each of these adds the objects in the template of the same name.
claim: false
member: false
job: false
jobTtl: ''
# The event of the hook `migrate`, and what it needs: `service`, `settings` or `schema`.
hook: ''
hookNeeds: ''
# The weight and the deletion policy of the hook `schema`.
schemaWeight: -1
schemaPolicy: before-hook-creation
