using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Net.Sockets;
using System.Text;

/// <summary>A minimal PostgreSQL client with a connection pool. It replaces Npgsql, so that the build needs no NuGet package.</summary>
sealed class Database(string host)
{
    readonly ConcurrentStack<TcpClient> idle = new();

    /// <summary>Returns the value of a query with one row and one column. A connection that fails is discarded.</summary>
    public async Task<string?> ScalarAsync(string query, CancellationToken cancellation)
    {
        var connection = idle.TryPop(out var pooled) ? pooled : new TcpClient { NoDelay = true };
        try
        {
            if (pooled is null)
            {
                await connection.ConnectAsync(host, 5432, cancellation);
                await ExchangeAsync(connection.GetStream(), [], "\0\u0003\0\0user\0postgres\0\0", cancellation);
            }
            var value = await ExchangeAsync(connection.GetStream(), [(byte)'Q'], query + "\0", cancellation);
            idle.Push(connection);
            return value;
        }
        catch
        {
            connection.Dispose();
            throw;
        }
    }

    /// <summary>Sends a message and reads the responses up to ReadyForQuery. The startup message has no type.</summary>
    static async Task<string?> ExchangeAsync(Stream stream, byte[] type, string text, CancellationToken cancellation)
    {
        byte[] message = [.. type, 0, 0, 0, 0, .. Encoding.UTF8.GetBytes(text)];
        BinaryPrimitives.WriteInt32BigEndian(message.AsSpan(type.Length), message.Length - type.Length);
        await stream.WriteAsync(message, cancellation);

        string? value = null;
        var header = new byte[5];
        while (true)
        {
            await stream.ReadExactlyAsync(header, cancellation);
            var body = new byte[BinaryPrimitives.ReadInt32BigEndian(header.AsSpan(1)) - 4];
            await stream.ReadExactlyAsync(body, cancellation);
            switch ((char)header[0])
            {
                case 'D':
                    // The value follows the number of columns and its own length.
                    value = Encoding.UTF8.GetString(body.AsSpan(6));
                    break;
                case 'E':
                    throw new IOException(Encoding.UTF8.GetString(body).Replace('\0', ' '));
                case 'Z':
                    return value;
            }
        }
    }
}
