# Sidekiq in Sentinel mode. test_sentinel_queues.py describes the input and output.
require "sidekiq"

sentinels = ENV.fetch("SENTINELS").split(",").map do |address|
  host, port = address.split(":")
  { host: host, port: port.to_i }
end
redis = { url: "redis://mymaster", sentinels: sentinels, role: :master }
Sidekiq.configure_server { |config| config.redis = redis }
Sidekiq.configure_client { |config| config.redis = redis }
$stdout.sync = true

class SendMail
  include Sidekiq::Job

  def perform(number)
    sleep 0.05 while File.exist?(ENV.fetch("HOLD_FILE"))
    $stdout.write "sent #{number}\n"
  end
end

unless Sidekiq.server?
  $stdin.each_line do |line|
    SendMail.perform_async(line.to_i)
    puts "queued #{line.to_i}"
  rescue Redis::BaseError => error
    puts error.inspect
    sleep 0.1
    retry
  end
end
