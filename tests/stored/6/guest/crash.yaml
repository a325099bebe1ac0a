scenario: crash
description: The worker ends with a segmentation fault.
system: {compose: compose.yaml}
phases: [{phase: work, for: 3s}]
