# With threads.
one() {
    printf 'require "sinatra/base"\nclass App < Sinatra::Base\nset :host_authorization, {}\nget("/") { sleep 0.01; "hi #{rand}" }\nend\nrun App\n' >/tmp/config.ru
    cd /tmp && exec puma -b tcp://0.0.0.0:80 -t 2:4 config.ru
}
probe() { curl -fsS -m 3 http://one/; }
