require "sidekiq"

redis = { url: ENV.fetch("REDIS_URL"), network_timeout: 15 }
Sidekiq.configure_server { |config| config.redis = redis }
Sidekiq.configure_client { |config| config.redis = redis }
$stdout.sync = true

class SendMail
  include Sidekiq::Job

  def perform(number)
    puts "sent #{number}"
  end
end

unless Sidekiq.server?
  $stdin.each_line do |line|
    SendMail.perform_async(line.to_i)
    puts "queued #{line.to_i}"
  end
end
