# Uses the Erlang libraries that Debian packages: MochiWeb, Poolboy and p1_pgsql.

defmodule Service.Connection do
  @moduledoc "A pool worker that connects on first use. It exits if a query fails, and the pool replaces it."
  use GenServer

  def start_link(options), do: GenServer.start_link(__MODULE__, options)

  def query(sql), do: :poolboy.transaction(:pool, &GenServer.call(&1, {:query, sql}))

  @impl true
  def init(options), do: {:ok, {options, nil}}

  @impl true
  def handle_call(request, from, {options, nil}) do
    case :pgsql.connect(options) do
      {:ok, connection} ->
        Process.link(connection)
        handle_call(request, from, {options, connection})

      error ->
        {:reply, error, {options, nil}}
    end
  end

  def handle_call({:query, sql}, _from, {_options, connection} = state) do
    {:reply, :pgsql.squery(connection, sql), state}
  end
end

defmodule Service do
  def start_link do
    pool = [name: {:local, :pool}, worker_module: Service.Connection, size: 4]
    database = [host: ~c"db", database: ~c"postgres", user: ~c"postgres", password: ~c""]

    children = [
      :poolboy.child_spec(:pool, pool, database),
      %{id: :http, start: {:mochiweb_http, :start_link, [[port: 8080, loop: &visit/1]]}}
    ]

    Supervisor.start_link(children, strategy: :one_for_one)
  end

  defp visit(request) do
    response =
      case Service.Connection.query(~c"INSERT INTO visits DEFAULT VALUES RETURNING id") do
        {:ok, [{_command, _columns, [[id]]}]} -> {200, [], id}
        error -> {500, [], inspect(error)}
      end

    :mochiweb_request.respond(response, request)
  end
end

{:ok, _} = Service.start_link()
Process.sleep(:infinity)
