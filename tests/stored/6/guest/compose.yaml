name: worker
services:
  worker:
    image: example/worker:1
    command: [sh, -c, 'echo started; sleep 2; echo processing job 7; kill -SEGV $$$$']
