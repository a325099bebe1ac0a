var builder = WebApplication.CreateBuilder(args);
builder.Logging.AddFilter("Microsoft.AspNetCore", LogLevel.Warning);
builder.Services.AddSingleton(new Database("db"));

var app = builder.Build();
app.MapGet("/", async (Database database, CancellationToken aborted) =>
    new { Id = await database.ScalarAsync("INSERT INTO visits DEFAULT VALUES RETURNING id", aborted) });
app.Run();
